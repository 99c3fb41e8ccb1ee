# All settings. docs/kubernetes.md tells how to use them.

# Storage nodes, up to 7. Change the number whenever you like: nodes join and leave by themselves.
# Begin with 1 or with at least 3. 3 go on when one fails, 5 when two do.
nodes: 3
# Replicas of the watch fan-out, one of which works while the others stand by.
fanouts: 2
# Gateways with etcd's API, for etcdctl, clientv3 and Kubernetes. 0 if you need none.
gateways: 2
# The web page, for kubectl port-forward.
console: true

# Built from deploy/Dockerfile, and pushed to where your cluster gets its images.
image: kvorum:dev
imagePullSecrets: [] # names

# The volume of each node. It needs a local or a block device: every write waits for it.
storage:
  size: 10Gi # twice the data and 2 GiB more
  class: "" # the cluster's default

# Each program keeps below three quarters of its memory limit.
resources:
  nodes:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 1Gi}
  others:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 512Mi}
priorityClass: ""
nodeSelector: {}
tolerations: []

# More flags of kvorum-node, for example --quota-bytes=2000000000.
flags: []

# A Secret of yours whose key "cluster" is the cluster's secret. Without one, Helm makes it once.
secret: ""

# Secrets of the type kubernetes.io/tls that also have ca.crt. Without them, nothing is encrypted.
tls:
  nodes: "" # for nodes and fan-outs
  gateways: ""
  # A gateway certificate from the nodes' CA, which gateways, the console and jobs present to the nodes.
  # With it, nodes and gateways refuse clients without a certificate (--client-cert-auth).
  clients: ""

# A Secret whose key "password" is that of the user root. With it, every client has to log in.
root: ""

# Objects for the Prometheus operator: what to scrape, and the alerts.
monitoring: false

# Only pods of this release reach the nodes' ports for each other.
networkPolicy: false

# Saves a backup to a volume.
backup:
  schedule: "" # for example "0 3 * * *"; empty: none
  claim: "" # the PersistentVolumeClaim that backups go to
