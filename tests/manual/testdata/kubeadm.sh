# What kubeadm leaves on three control-plane machines, as far as a migration needs it: etcd's
# certificates, and the flags in two manifests. It runs on admin, and writes to the machines' homes.
mkdir kubeadm
issue() { # NAME COMMON-NAME ADDRESS
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$1.key" -out "$1.crt" -subj "/CN=$2" \
		-CA kubeadm/ca.crt -CAkey kubeadm/ca.key -addext basicConstraints=CA:FALSE \
		-addext extendedKeyUsage=serverAuth,clientAuth -addext "subjectAltName=IP:127.0.0.1,IP:$3"
}
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout kubeadm/ca.key -out kubeadm/ca.crt -subj /CN=etcd-ca
for i in 1 2 3; do
	dir=/mnt/homes/cp-$i/kubernetes pki=/etc/kubernetes/pki/etcd
	mkdir -p $dir/pki/etcd $dir/manifests
	cp kubeadm/ca.crt $dir/pki/etcd
	issue $dir/pki/etcd/server cp-$i 10.0.0.1$i
	issue $dir/pki/apiserver-etcd-client kube-apiserver-etcd-client 10.0.0.1$i
	issue $dir/pki/etcd/healthcheck-client kube-etcd-healthcheck-client 10.0.0.1$i
	echo '    - --etcd-servers=https://127.0.0.1:2379' >$dir/manifests/kube-apiserver.yaml
	printf '    - --%s\n' name=cp-$i data-dir=/var/lib/etcd \
		initial-cluster=cp-1=https://10.0.0.11:2380,cp-2=https://10.0.0.12:2380,cp-3=https://10.0.0.13:2380 \
		{initial-advertise,listen}-peer-urls=https://10.0.0.1$i:2380 \
		advertise-client-urls=https://10.0.0.1$i:2379 listen-client-urls=https://127.0.0.1:2379,https://10.0.0.1$i:2379 \
		listen-metrics-urls=http://127.0.0.1:2381 \
		{,peer-}{cert-file=$pki/server.crt,key-file=$pki/server.key,trusted-ca-file=$pki/ca.crt,client-cert-auth=true} \
		>$dir/manifests/etcd.yaml
done
