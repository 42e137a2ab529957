# Starts Kubernetes on one machine, with a real kubelet, kube-proxy, containerd and CoreDNS, and pushes the image.
. "$parts/images.sh"
step "start Kubernetes"
node=10.88.0.1
# The kubelet sets these for the whole machine, so it gets private files in their place.
for key in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_max{keys,bytes}; do
  cat /proc/sys/$key >"/run/${key##*/}"
  mount --bind "/run/${key##*/}" /proc/sys/$key
done
[ ! -d /usr/libexec ] || { mkdir -p libexec/{upper,work} && mount -t overlay overlay -o "lowerdir=/usr/libexec,upperdir=$PWD/libexec/upper,workdir=$PWD/libexec/work" /usr/libexec; }
ip link add cni0 address 02:00:00:00:00:01 type bridge
ip addr add $node/24 dev cni0
ip link set cni0 up
ip route add 10.96.0.0/24 dev cni0
echo 1 >/proc/sys/net/ipv4/ip_forward
mkdir cni logs
cat >cni/10.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isGateway": true, "hairpinMode": true,
 "ipam": {"type": "host-local", "subnet": "10.88.0.0/24", "routes": [{"dst": "10.96.0.0/24"}]}}]}
END
cat >containerd.toml <<END
version = 2
root = "$PWD/containerd"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni"}
END
cat >kubelet.yaml <<END
---
{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, cgroupsPerQOS: false, enforceNodeAllocatable: [], oomScoreAdj: 0,
 maxOpenFiles: 10000, failSwapOn: false, clusterDNS: [$node], clusterDomain: cluster.local, resolvConf: "", imageGCHighThresholdPercent: 100,
 evictionHard: {nodefs.available: 0%}, localStorageCapacityIsolation: false, containerRuntimeEndpoint: "unix:///run/containerd/containerd.sock",
 authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}, authorization: {mode: AlwaysAllow}}
END
export KUBECONFIG=$PWD/kubeconfig KUBECACHEDIR=$PWD/cache HELM_CACHE_HOME=$PWD/cache
# Answers are cached for 30 s, as in many clusters. NAME.example.com leads to the Service NAME, as its load balancer would.
cat >Corefile <<END
. {
  bind $node
  rewrite stop {
    name regex ^([a-z0-9-]+)\.example\.com\.\$ {1}.default.svc.cluster.local.
    answer name ^([a-z0-9-]+)\.default\.svc\.cluster\.local\.\$ {1}.example.com.
  }
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG
    ttl 30
  }
  cache 30
}
END
printf 'nameserver %s\nsearch default.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n' $node >/etc/resolv.conf

start() { "$@" >"logs/$1" 2>&1 & }
diagnose() {
  kubectl get pods -o wide
  kubectl get events --field-selector type=Warning | tail
  for pod in $(kubectl get pods -l 'app.kubernetes.io/name!=etcd' -o name); do echo "$pod:"; kubectl logs "$pod" --tail 15; done
}
openssl genrsa -out accounts.key 2048 2>/dev/null
token=$(openssl rand -hex 16)
echo "$token,admin,1,system:masters" >tokens.csv
{
  kubectl config set-cluster test --server https://$node:6443 --insecure-skip-tls-verify
  kubectl config set-credentials test --token "$token"
  kubectl config set-context test --cluster test --user test
  kubectl config use-context test
} >/dev/null
start containerd -c containerd.toml
start etcd --data-dir etcd --unsafe-no-fsync
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certs --advertise-address $node --token-auth-file tokens.csv --authorization-mode RBAC \
  --service-cluster-ip-range 10.96.0.0/24 --service-account-issuer test --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
  --kubelet-preferred-address-types InternalIP
eventually 180 '^ok$' kubectl get --raw /readyz
docker push localhost/pause:1
docker push "$etcd_image"
start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --service-account-private-key-file accounts.key --root-ca-file certs/apiserver.crt
start kube-scheduler --kubeconfig kubeconfig --leader-elect=false
start kubelet --config kubelet.yaml --kubeconfig kubeconfig --node-ip $node
start kube-proxy --kubeconfig kubeconfig --cluster-cidr 10.88.0.0/24 --masquerade-all --conntrack-max-per-core 0 --oom-score-adj 0
start coredns -conf Corefile
manual kubernetes 'docker push'
eventually 180 ' Ready' kubectl get nodes
eventually 60 'serviceaccount/default' kubectl get serviceaccount default -o name
kubectl label namespace default pod-security.kubernetes.io/enforce=restricted
kubectl create -f "$CRDS/monitoring.coreos.com_podmonitors.yaml" -f "$CRDS/monitoring.coreos.com_prometheusrules.yaml"
for n in $(seq 16); do
  mkdir -p "volumes/$n"
  cat <<END
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: volume-$n}, spec: {capacity: {storage: 100Gi}, accessModes: [ReadWriteOnce], local: {path: $PWD/volumes/$n},
 nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}
END
done | kubectl create -f - >/dev/null

# secret NAME KEY prints a value of a Secret.
secret() { kubectl get secret "$1" -o json | jq -j --arg key "$2" '.data[$key] | @base64d'; }
# pods prints the uid of each node, so that a replacement shows.
pods() { kubectl get pods -l app.kubernetes.io/name=lockstep -o json | jq -r '.items[].metadata.uid' | sort; }
# replaced COUNT COMMAND… checks how many pods a command replaces, and that all are ready when it returns.
replaced() {
  local before
  before=$(pods)
  "${@:2}"
  expect "^$1\$" wc -l < <(comm -13 <(echo "$before") <(pods))
  kubectl wait pods -l app.kubernetes.io/name=lockstep --for condition=Ready --timeout 0 >/dev/null
}
# login writes admin.properties for ca.pem and admin.password in this directory.
login() {
  printf '%s\n' security.protocol=SASL_SSL "ssl.truststore.location=$PWD/ca.pem" sasl.mechanism=PLAIN sasl.username=admin \
    "sasl.password=\${directory:$PWD:admin.password}" >admin.properties
  chmod 600 admin.password admin.properties
}
