# The image of `make image` in your registry, or one built on it with your packages.
image: ""
imagePullSecrets: []

# The name of a Secret whose key `token` is the cluster's token. Empty: the chart makes one, and keeps it when
# the release is removed, because the volumes cannot be read without it. Name one if you deploy with `helm template`.
tokenSecret: ""

clusterDomain: cluster.local

# The port for public functions and web applications, with a Service of its own. 0: none.
publicPort: 0
publicServiceType: LoadBalancer

# Further settings of all nodes, as for `yr start -s`, such as: values.log_level="DEBUG"
settings: []

masters:
  # 1, 3 or 5. It cannot be changed in a release that is installed.
  replicas: 3
  storage: 10Gi
  storageClass: ""
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  nodeSelector: {}
  tolerations: []

agents:
  replicas: 2
  # A node offers its limits to programs.
  resources:
    limits: {cpu: "2", memory: 4Gi}
  # How long a pod that is to end may take to move its work and data to other nodes.
  drainSeconds: 600
  nodeSelector: {}
  tolerations: []
