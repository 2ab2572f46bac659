# An image in which datasystem_worker is in PATH: any Linux image in which the wheel of `make wheel` is installed, or one
# with the yr binary under that name.
image: ""
# The etcd that keeps the membership, HOST:PORT; several with commas.
etcdAddress: ""
# Keeps clusters apart that share an etcd.
clusterName: ""
# The port of each node on which workers answer.
port: 31501
# Memory for values and streams, in MB, and what the rest of a worker needs.
sharedMemoryMB: 1024
otherMemoryMB: 512
cpu: 1
# Directories of the nodes. Pods with clients mount the first one at the same path.
socketDir: /var/run/datasystem
stateDir: /var/lib/datasystem
# Seconds that a worker may take to hand over its data.
gracePeriod: 240
# The numbers of users and groups, besides root, whose pods may connect, as in [1000].
allowedUsers: []
allowedGroups: []
# A ReadWriteMany PersistentVolumeClaim that keeps write-through and write-back keys.
sharedClaim: ""
# More flags of datasystem_worker, as in ["--minloglevel=1"].
flags: []
nodeSelector: {}
# Kubernetes creates socketDir and stateDir for root. For another user, create them yourself.
runAsUser: 0

# The values of openYuanrong's chart. Each one that is set replaces the corresponding value above. Its values for ports,
# resources, logs, spilling, the second level, access keys, mounts and affinity apply too, and those for tuning have no effect.
global:
  imageRegistry: ""
  images:
    datasystem: ""
  etcd:
    etcdAddress: ""
