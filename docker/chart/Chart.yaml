apiVersion: v2
name: etcdnet
description: An etcd-compatible cluster whose members join and replace themselves
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.28.0-0"
