# Required: an image built from clusterd/deploy/Dockerfile, such as registry.example.com/lockstep:1.
image: ""
imagePullSecrets: []
# Required: the site's name. It must differ from that of every other site, and cannot change.
clusterId: ""
# The name of the StatefulSet and the Service, and the prefix of all others. By default the release's. It cannot change.
fullnameOverride: ""
# Drain and remove the highest nodes before you lower this.
nodes: 3

etcd:
  # Required, such as [https://etcd-0.etcd:2379, https://etcd-1.etcd:2379, https://etcd-2.etcd:2379].
  endpoints: []
  # By default /lockstep/CLUSTER-ID.
  prefix: ""
  # A Secret with ca.crt, tls.crt and tls.key.
  tlsSecret: ""
  # A Secret with username and password.
  loginSecret: ""

# A Secret with ca.crt, tls.crt and tls.key for connections between nodes. The certificate must be valid for
# *.RELEASE-nodes.NAMESPACE.svc, as a server and as a client. Use a CA that signs nothing else.
peerTLSSecret: ""
# A Secret with clusterd.properties and the files that it names, such as key stores. It is mounted at /etc/lockstep/config.
configSecret: ""
# A Secret with the passwords and CAs that mirrors refer to. It is mounted at /etc/lockstep/mirrors.
mirrorSecret: ""

# Of the Kafka and HTTP listeners.
protocol: SASL_SSL
# The host at which clients and other sites reach a node, such as east-$(NODE_ID).example.com. By default the pod's DNS name.
advertise: ""
# More Kafka listeners, such as [{name: APPS, port: 9292}]. Each may have its own protocol and advertise, which may end in :PORT.
# The chart then sets listener.security.protocol.map.
listeners: []
# The URL at which other sites reach a node's NATS, such as nats://east-$(NODE_ID).example.com:4222. By default it follows advertise.
natsAdvertise: ""

# Give both sites the same values. See docs/automatic-failover.md.
failover:
  # The mirror that fails over, such as dr.
  mirror: ""
  # The name in listeners that only the active site opens.
  serviceListener: ""
  # An etcd at a third place. The keys are those of etcd above, but the default prefix is /lockstep/witness.
  witness:
    endpoints: []
    prefix: ""
    tlsSecret: ""
    loginSecret: ""

# A Service RELEASE-N for each pod, for clients and sites outside the cluster. $(NODE_ID) stands for N in annotations and nodePorts.
podServices:
  enabled: false
  type: LoadBalancer
  # Of kafka, nats, http and the names of listeners in lower case.
  ports: [kafka, nats]
  # Such as {kafka: "3090$(NODE_ID)"}. By default Kubernetes chooses.
  nodePorts: {}
  # Such as {external-dns.alpha.kubernetes.io/hostname: east-$(NODE_ID).example.com}.
  annotations: {}
  loadBalancerSourceRanges: []

# How long clients, mirrors and DNS servers may cache a pod's address. A new pod waits that long before it joins.
# Use 0 only if they all connect through podServices.
dnsCacheSeconds: 30

roll:
  # After an install, upgrade or rollback, a Job replaces the outdated pods and waits until all are ready. Without it, run roll.sh.
  hook: true
  # The Job's image, if image is of release 0.3, which cannot roll.
  image: ""

# These need the Prometheus Operator. Give them the labels that your Prometheus selects.
podMonitor:
  enabled: false
  labels: {}
  # Fields of the endpoint, such as interval, basicAuth and tlsConfig.
  endpoint: {}
# Enable it for one of the sites that a Prometheus scrapes.
prometheusRule:
  enabled: false
  labels: {}

# Allows unauthenticated and unencrypted connections. For trials only.
insecure: false
# A pod label that names the rack, such as topology.kubernetes.io/zone if your cluster sets it on pods.
rackLabel: ""
# Keeps two nodes from sharing a machine.
oneNodePerHost: true

storage:
  size: 100Gi
  className: ""
resources:
  requests: {cpu: "1", memory: 2Gi}
nodeSelector: {}
tolerations: []
podAnnotations: {}
# More flags. Put the files that they name in configSecret.
extraArgs: []
# Environment variables as in a pod, such as [{name: KAFKA_NUM_PARTITIONS, value: "6"}].
env: []
# ConfigMaps and Secrets whose keys become variables, such as [{configMapRef: {name: east-settings}}].
envFrom: []
