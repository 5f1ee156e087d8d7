name: control-plane-1
data-dir: /var/lib/etcd
advertise-client-urls: https://192.168.10.11:2379
initial-advertise-peer-urls: https://192.168.10.11:2380
initial-cluster: control-plane-1=https://192.168.10.11:2380,control-plane-2=https://192.168.10.12:2380,control-plane-3=https://192.168.10.13:2380
initial-cluster-state: new
listen-client-urls: https://127.0.0.1:2379,https://192.168.10.11:2379
listen-metrics-urls: http://127.0.0.1:2381
listen-peer-urls: https://192.168.10.11:2380
snapshot-count: 10000
experimental-initial-corrupt-check: true
experimental-watch-progress-notify-interval: 5000000000
client-transport-security:
  cert-file: /etc/kubernetes/pki/etcd/server.crt
  key-file: /etc/kubernetes/pki/etcd/server.key
  client-cert-auth: true
  trusted-ca-file: /etc/kubernetes/pki/etcd/ca.crt
peer-transport-security:
  cert-file: /etc/kubernetes/pki/etcd/peer.crt
  key-file: /etc/kubernetes/pki/etcd/peer.key
  client-cert-auth: true
  trusted-ca-file: /etc/kubernetes/pki/etcd/ca.crt
