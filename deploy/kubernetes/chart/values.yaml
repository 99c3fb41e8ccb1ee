# See docs/install/kubernetes.md.

# Storage nodes, up to 7. They join and leave the cluster automatically when this changes.
# A new cluster needs 1 or at least 3. 3 tolerate one failure, 5 tolerate two.
nodes: 3
# Replicas of the watch fan-out. Each node gets its events from the nearest one.
# Run one per zone: see docs/operate/zones.md.
fanouts: 2
# Gateways with etcd's API, for etcdctl, clientv3 and Kubernetes. May be 0.
gateways: 2
# Serves the NATS KeyValue API, for "nats kv" and stock NATS clients: see docs/use/nats-kv.md.
natsKV: false
# The web console, for kubectl port-forward.
console: true

# The --leader-priority of each node, by ordinal: [10, 5] prefers the first pod, then the second. See docs/operate/zones.md.
leaderPriorities: []
# The --election-timeout of nodes and gateways, from 500ms to 1m. Empty: 1s.
electionTimeout: ""

# Built from deploy/Dockerfile and pushed to your registry.
image: kvorum:dev
imagePullSecrets: [] # names

# The prefix of all object names, by default the release name. Set it when this chart is a
# dependency. Changing it later creates another cluster.
fullnameOverride: ""

# The volume of each node. Use local or block storage: every write waits for a sync.
# To change these in an existing release, see "Expand the volumes".
storage:
  size: 10Gi # twice the data plus 2 GiB
  class: "" # the default StorageClass

# Each program stays below three quarters of its memory limit.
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
affinity:
  nodes: {}
  others: {}
# separate: one node per machine. shared: nodes spread as far as they can. auto: see "Machines".
machines: auto

# How long a terminating node may keep running while the quorum depends on it. At least 300.
terminationGracePeriodSeconds: 3600

commonLabels: {} # on all objects and pods
podLabels: {}
podAnnotations: {}
serviceAnnotations: {} # on the Services for NATS and etcd clients

# If not empty, each replaces the default, which meets the Pod Security Standard "restricted".
podSecurityContext: {} # default: user, group and fsGroup 65532, seccomp profile RuntimeDefault
securityContext: {} # default: read-only root file system, no capabilities, no privilege escalation

# Additional flags of kvorum-node, for example --quota-bytes=2000000000.
flags: []
# Environment variables of all containers, as in a pod's spec: [{name: HTTPS_PROXY, value: "http://proxy:3128"}].
# With a proxy, set NO_PROXY to .svc, so that nodes fetch the keys of service accounts directly.
env: []

# An existing Secret with the cluster secret in the key "cluster". By default, a Job generates one.
# With it, also set root, tls.clients or allowAnonymous.
secret: ""

# Secrets with the keys tls.crt, tls.key and ca.crt. Without them, traffic is not encrypted.
tls:
  nodes: "" # for nodes and fan-outs
  gateways: "" # required with nodes, unless there are no gateways
  # A gateway certificate from the nodes' CA, which gateways, the console and Jobs present to the nodes.
  # With it, nodes and gateways require client certificates (--client-cert-auth).
  clients: ""
  # A Secret whose "crl.pem" has revocation lists, signed by CAs in ca.crt. Nodes, fan-outs and gateways refuse those certificates.
  crl: ""
  # Replaces crl for gateways that have another CA. Without crl, nodes and fan-outs apply it if their CA has signed it.
  gatewaysCRL: ""

# A Secret with the initial password of the user root in the key "password". Enables authentication.
# By default, a new release generates the password, unless secret, tls.clients or allowAnonymous is set.
root: ""
# The other users with the role root and a password or nkey. The Job does not enable authentication while there is one that is not listed.
keepAdmins: []
# Gives every pod full access while authentication is disabled. To secure a cluster that is open, upgrade with
# this first, then set root, and then remove this.
allowAnonymous: false

# Login with the tokens of workloads: see "Service account tokens".
tokens:
  serviceAccounts: false # accepts the tokens of this Kubernetes cluster, as the issuer "k8s"
  serviceAccountIssuer: https://kubernetes.default.svc.cluster.local # their claim "iss"
  audience: kvorum # their claim "aud"; give each store its own, or it accepts the tokens that are meant for another
  issuers: [] # further entries of --issuers-file, for example {name: ci, issuer: "https://ci.example.com", audience: kvorum}
  files: "" # a Secret that is mounted at /run/kvorum/issuers, for their ca-file, keys-file and bearer-file

# Creates a PodMonitor and a PrometheusRule for the Prometheus operator.
monitoring: false
monitoringLabels: {} # on both, for the selectors of your Prometheus

# Restricts the nodes' peer and route ports to pods of this release.
networkPolicy: false

# Backups, on a volume or in S3: see docs/operate/backup-s3.md.
backup:
  schedule: "" # of a CronJob that saves full backups, for example "0 3 * * *"; empty: none
  follow: false # a Deployment that keeps a continuous backup, with a base every 24 hours, of which 7 stay
  followName: continuous # its directory or prefix; a restored cluster needs a new one
  followFlags: [] # of kvorum snapshot save --follow, for example --keep-bases=30
  verifySchedule: "" # of a CronJob that restores and checks the continuous backup; empty: none
  claim: "" # an existing PersistentVolumeClaim
  url: "" # s3://BUCKET/PREFIX, instead of the claim
  s3Secret: "" # a Secret with variables such as AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL
  s3CA: "" # a Secret whose "ca.crt" verifies the object store, instead of the public CAs
  serviceAccount: "" # an existing ServiceAccount, for workload identity
  encryptTo: [] # public keys of age
  identity: "" # a Secret whose "key" is a private key. Only Jobs that verify or restore get it
  # A Secret with the tls.crt and tls.key of a read-only backup user. By default, the Job has the cluster secret.
  certificate: ""
  # A scheduled Job fails after this time, because it blocks the later ones. 0: never.
  activeDeadlineSeconds: 82800
  startingDeadlineSeconds: 0 # how late a missed Job may still start; 0: any time
  # If not empty, each replaces the value above for the CronJobs and the continuous backup.
  nodeSelector: {}
  tolerations: []
  affinity: {}

# For helm template only: renders the Jobs that restore a backup.
restore:
  file: "" # relative to backup.url, or to the root of backup.claim
  flags: [] # of kvorum-node restore, for example --until=2026-01-31T18:30:00Z
