# The image of `make image` in your registry, or one built on it with your packages.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# The edition of a new cluster. Empty: a first `helm install` takes 0.6, with which all ports speak TLS, and an upgrade
# keeps what the cluster began with. Name it for a new cluster if you deploy with `helm template`, which cannot tell the two apart.
edition: ""

# The name of a Secret whose key `token` is the cluster's token. Empty: the chart makes one, and keeps it when
# the release is removed, because the volumes cannot be read without it. Name one if you deploy with `helm template`,
# which would make a new token each time. TLS needs at least 32 random characters.
tokenSecret: ""

# The name of a Secret with ca.crt, tls.crt and tls.key, as cert-manager makes them. They replace the certificates from the token.
# The certificate must allow both server and client authentication. A renewed one is used without a restart.
# Nodes with and without TLS refuse each other, so a change needs all pods to be restarted together.
tlsSecret: ""

clusterDomain: cluster.local

# The port for public functions and web applications, with a Service of its own. 0: none.
publicPort: 0
publicServiceType: LoadBalancer
publicServiceAnnotations: {}

# Further settings of all nodes, as for `yr start -s`, such as: values.log_level="DEBUG"
# They are visible in the pods' arguments, so give secrets with env or envFrom.
settings: []

# These are for the pods of masters and agents alike, in the form that Kubernetes has for them.
# Workers inherit the variables, such as AWS_ACCESS_KEY_ID or OTEL_EXPORTER_OTLP_ENDPOINT, but not the cluster's token.
env: []
envFrom: []
volumes: []
volumeMounts: []
podAnnotations: {}
podLabels: {}
priorityClassName: ""
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
# Code can write to /tmp and to its home, /var/lib/yuanrong.
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}

serviceAccount:
  create: false
  # Empty: the release's name if the chart creates the account, else the namespace's default account.
  name: ""
  annotations: {}
  # For code of yours that uses the Kubernetes API. Masters with pools have an account of their own.
  automountToken: false

# How long a pod goes on serving after it was told to end, so that Services and load balancers stop sending it requests.
shutdownDelaySeconds: 5

# Programs that use an SDK of Spawn, by name. Each pod has the program, and a node as its sidecar. That needs Kubernetes 1.30.
# An entry needs an image. It may have replicas, command, port (on which the program listens, 8091), env, resources,
# nodeResources (of the sidecar), nodeSelector, tolerations and affinity.
spawnHosts: {}

# Runs the ActorSystems, ActorHosts and Activators of Spawn that are in the release's namespace; see docs/spawn.md.
# Permission to create them amounts to permission to read the namespace's Secrets, including the cluster's token.
spawnOperator:
  enabled: false
  # The definitions of the three kinds, which all namespaces share. Set false if another release has installed them.
  # They are kept after `helm uninstall`, because their removal would delete all such resources.
  crds: true
  # Of the node that is the sidecar of each ActorHost.
  nodeResources: {}
  # These are for the operator's pod, and for the pods that call actors on a schedule.
  resources:
    requests: {cpu: 10m, memory: 64Mi}
  nodeSelector: {}
  tolerations: []
  affinity: {}

masters:
  # 1, 3 or 5. It cannot be changed in a release that is installed.
  replicas: 3
  # As agents.containers.
  containers: false
  # Kubernetes refuses to change these two in a release that is installed. Resize each PersistentVolumeClaim instead.
  storage: 10Gi
  storageClass: ""
  # An install fails if an earlier release of this name has left another number of volumes, or volumes without their token.
  # Set false if you create the claims yourself, or may not read them.
  checkVolumes: true
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  # How long a master that is to end may take to give its keys to other nodes.
  handoverSeconds: 120
  # How long one of several masters goes on serving after it was told to end. That is the pause between two masters in a
  # rolling restart or an eviction. DNS caches keep a master's old address for 30 s.
  minReadySeconds: 30
  nodeSelector: {}
  tolerations: []
  affinity: {}

agents:
  replicas: 2
  # true: agents run containers and sandboxes. Their pods are then privileged and run as root, whatever securityContext
  # says, so code without an image has root's rights on the Kubernetes node. See docs/containers.md.
  containers: false
  # A node offers its CPU limit and two thirds of its memory limit to programs, because shared memory and the daemon count
  # against the limit too. values.memory_num in settings replaces that amount.
  resources:
    limits: {cpu: "2", memory: 4Gi}
  # How long a pod that is to end may take to move its work and data to other nodes.
  drainSeconds: 600
  nodeSelector: {}
  tolerations: []
  affinity: {}

# Agents that are started when work waits, and removed when they are idle; see docs/pools.md.
# A pool uses the values of agents that it does not set.
pools: {}
#  gpu:
#    min: 0
#    max: 4
#    idleSeconds: 300
#    resources:
#      limits: {cpu: "8", memory: 48Gi, nvidia.com/gpu: 1}
