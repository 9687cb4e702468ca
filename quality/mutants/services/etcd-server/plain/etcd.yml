# The configuration of one server. wavetank fills in the placeholders.
name: {host}
listen-peer-urls: http://0.0.0.0:2380
initial-advertise-peer-urls: http://{host}:2380
initial-cluster: {peers}
snapshot-count: {snapshot_entries}
# To etcd, 0 means its default of 5000.
SnapshotCatchUpEntries: {kept_entries+1}
# A small quota keeps etcd from growing its database by 16 MB.
quota-backend-bytes: 900000
enable-grpc-gateway: true
logger: zap
