global:
  # Required: an image built from clusterd/deploy/Dockerfile.
  image: ""
etcdImage: gcr.io/etcd-development/etcd:v3.6.5
# More lines for the clusterd.properties of both sites, such as num.partitions=6.
settings: ""

# Each site takes the values of the chart lockstep.
east:
  <<: &site
    configSecret: trial-config
    mirrorSecret: trial-client
    listeners: [{name: APPS, port: 9292}]
    failover:
      mirror: dr
      serviceListener: APPS
      witness: {endpoints: ["https://witness:2379"], tlsSecret: witness}
    oneNodePerHost: false
    storage: {size: 2Gi}
    resources:
      requests: {cpu: 50m, memory: 200Mi}
  fullnameOverride: east
  clusterId: east
  peerTLSSecret: east-peer
  etcd: {endpoints: ["https://east-etcd:2379"], tlsSecret: east-etcd}
west:
  <<: *site
  fullnameOverride: west
  clusterId: west
  peerTLSSecret: west-peer
  etcd: {endpoints: ["https://west-etcd:2379"], tlsSecret: west-etcd}
