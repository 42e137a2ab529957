# One site, installed as for production, through the mistakes that its operator may make.
. "$parts/kubernetes.sh"
install() { manual kubernetes 'helm upgrade --install east'; }
configure() { manual kubernetes 'create secret generic east-config'; }
east() { clusterctl "$@" --bootstrap-server east:9092 --command-config admin.properties; }

# The trial chart supplies what the page leaves to the reader: the etcds and the certificates of the nodes.
helm template trial clusterd/deploy/helm/trial --set global.image=unused -s templates/etcd.yaml -s templates/secrets.yaml | kubectl create -f - >/dev/null
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=east -keyout kafka.key -out ca.pem \
  -addext 'subjectAltName=DNS:east,DNS:*.east-nodes.default.svc,DNS:*.example.com' 2>/dev/null
cat ca.pem kafka.key >kafka.pem
openssl rand -hex 16 >admin.password
login
kubectl create secret generic east-mirrors --from-file ca.pem
manual kubernetes 'cat >east.yaml'
printf '%s\n' 'oneNodePerHost: false' 'resources: {requests: {cpu: 50m, memory: 200Mi}}' 'dnsCacheSeconds: 0' >>east.yaml

step "a wrong setting fails the install"
manual kubernetes 'cat >clusterd.properties'
echo log.retention.hours=week >>clusterd.properties
configure
refused 'keeps exiting.*log.retention.hours' install

step "pods that crash, or wait for a wrong etcd, are replaced"
manual kubernetes 'cat >clusterd.properties'
configure
refused 'timed out' helm upgrade east clusterd/deploy/helm/lockstep -f east.yaml --set 'etcd.endpoints={https://east-etcd:1}' --timeout 20s
eventually 30 '^(0/1 Running ?){3}$' eval "kubectl get pods -l app.kubernetes.io/name=lockstep --no-headers | awk '{print \$2, \$3}' | xargs"
replaced 3 install
eventually 60 Created east topics create orders --partitions 3

step "an upgrade without a change replaces nothing, and roll.sh notices a changed Secret"
replaced 0 install
echo num.partitions=5 >>clusterd.properties
configure
replaced 3 manual kubernetes roll.sh

step "a wrong setting costs a running site one pod, and rendering and applying the chart repairs it"
echo log.retention.hours=week >>clusterd.properties
configure
refused 'keeps exiting' install
expect '^2$' kubectl get statefulset east -o 'jsonpath={.status.readyReplicas}'
sed -i /week/d clusterd.properties
configure
sync() { # as Argo CD does
  kubectl delete job east-roll
  helm template east clusterd/deploy/helm/lockstep -f east.yaml | kubectl apply -f - >/dev/null 2>&1
  kubectl wait job/east-roll --for condition=Complete --timeout 10m
}
replaced 1 sync # the other two still have these settings

step "a site outside the cluster mirrors through the Services of the pods"
manual kubernetes 'podServices:'
replaced 3 install
clusterd serve --cluster-id outside --data-dir outside --mirror-secrets "$PWD" >logs/outside 2>&1 &
outside=$!
eventually 30 'ready cluster' cat logs/outside
{ echo bootstrap.servers=east-1.example.com:9092; cat admin.properties; } >copy.properties
mirrors() { clusterctl mirrors --bootstrap-server 127.0.0.1:9092 --mirror copy "$@"; }
mirrors --create --mirror-config copy.properties
mirrors --start --topics orders --sync --wait --source-config admin.properties
seq 10 | east produce orders
eventually 60 'NATS at [a-z]+://east-[123].example.com:4222' mirrors --describe
expect '^10$' wc -l < <(clusterctl consume orders --to-end --bootstrap-server 127.0.0.1:9092)
kill $outside

step "the objects for the Prometheus Operator fit its schemas"
manual kubernetes 'podMonitor:'
helm template east clusterd/deploy/helm/lockstep -f east.yaml -s templates/monitoring.yaml | kubectl create --validate=strict --dry-run=server -f -

step "with only the volumes deleted, the error says what else to delete"
manual kubernetes 'helm uninstall east'
refused 'keeps exiting.*delete the keys under --etcd-prefix' install
manual kubernetes 'helm uninstall east'
for file in ca.crt tls.crt tls.key; do secret east-etcd $file >$file; done
ETCDCTL_ENDPOINTS=https://east-etcd:2379 ETCDCTL_CACERT=ca.crt ETCDCTL_CERT=tls.crt ETCDCTL_KEY=tls.key manual kubernetes 'etcdctl del'
replaced 3 install
eventually 60 Created east topics create orders
