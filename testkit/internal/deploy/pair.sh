# The trial pair under load and under Prometheus, through upgrades and the loss of pods and of each site.
. "$parts/kubernetes.sh"
upgrade() { helm upgrade trial clusterd/deploy/helm/trial --reuse-values --timeout 15m "$@"; }
ready() { for site in east west; do eventually 180 'Automatic failover: ready' ctl status --http $site:8080; done; }

step "install the trial"
replaced 6 manual kubernetes 'helm install trial'
eval "$(block kubernetes 'ctl() {' | head -1)"
eventually 60 'Produced 1.*Automatic failover: ready' manual kubernetes 'ctl() {'
replaced 0 upgrade --set east.podMonitor.enabled=true,east.prometheusRule.enabled=true
for file in ca.pem admin.password; do secret trial-client $file >$file; done
login
. "$parts/prometheus.sh"
load admin.properties east:9292,west:9292 orders >acks &
load=$!
eventually 30 . head -1 acks

# slowest SECONDS COMMAND… runs a command, waits for 600 more acks, and checks the slowest ack meanwhile.
slow=
slowest() {
  local from worst
  from=$(($(wc -l <acks) + 1))
  "${@:2}"
  eventually 120 '^600$' eval "tail -n +$(($(wc -l <acks) + 1)) acks | head -600 | wc -l"
  worst=$(tail -n +$from acks | sort -gk2 | tail -1)
  echo "slowest ack: ${worst#* } s, at $(date -d "@${worst% *}" +%T)"
  awk -v most="$1" '{ exit $2 > most }' <<<"$worst" || slow+="${*:2}: ${worst#* } s. "
}
# lose SITE ends all its processes at once, without a handover.
lose() {
  local processes
  mapfile -t processes < <(pgrep -f -- "^clusterd serve --cluster-id=$1 ")
  kill -STOP "${processes[@]}"
  eval "$(block kubernetes '--replicas 0' | sed "s/east/$1/")"
  eventually 30 '^0$' eval "kubectl get pods -l app.kubernetes.io/name=lockstep,app.kubernetes.io/instance=$1 --no-headers | grep -vc Terminating"
  kill -KILL "${processes[@]}"
}
restore() {
  eval "$(block kubernetes '--replicas 3' | sed "s/east/$1/")"
  ready
}
delete_pods() {
  for pod; do
    kubectl delete pod "$pod"
    eventually 180 '^3$' kubectl get statefulset "${pod%-*}" -o 'jsonpath={.status.availableReplicas}'
  done
}
protected='east: PROTECTED, west: PROTECTED;east: ready, west: ready;0;1;0;0;0;0'

slowest 2 state healthy '' "east;$protected"
refused '^$' grep 'NO VALUE' <(panels timeseries | grep -v '^Consumer lag')

step "a changed setting"
slowest 2 replaced 6 manual kubernetes 'settings=num.partitions'
ctl topics create probe --bootstrap-server east:9092
expect 'probe +6' ctl topics list --bootstrap-server east:9092
ctl topics delete probe --bootstrap-server east:9092

step "a new image"
podman tag registry.example.com/lockstep:{1,2}
docker push registry.example.com/lockstep:2
slowest 2 replaced 6 upgrade --set global.image=registry.example.com/lockstep:2

step "deleted pods"
slowest 2 delete_pods east-1 west-1 east-1 east-2 east-1

step "the standby is lost"
ready
slowest 60 lose west
state released 'AbnormalControllerState/west/firing AutomaticFailoverNotReady/east/firing MirrorReleasedMarkerPresent/east/firing TopicsUnprotected/east/firing' \
  'east;east: UNPROTECTED released, west: NO ANSWER;east: not ready;1;0;0;1;0;0'
slowest 2 restore west

step "the source is lost"
slowest 60 lose east
state "failed over" 'AbnormalControllerState/east/firing AutomaticFailoverNotReady/west/firing CleanupSuspended/west/pending TopicsUnprotected/west/firing WritesMoved/west/firing' \
  'west;east: NO ANSWER, west: UNPROTECTED failed-over;west: not ready;1;0;0;0;0;0'
slowest 2 restore east
slowest 2 state rejoined WritesMoved/west/firing "west;$protected"

kill $load
wait $load
manual kubernetes 'helm uninstall trial'
eventually 90 'No resources' kubectl get pods,pvc
[ -z "$slow" ] || fail "acks were too slow: $slow"
