#!/bin/bash
# machine.sh N DIR is the first process of machine N, whose disk is the directory DIR. The machine has its own
# namespaces, and its interface eth0 is on the bridge br0. The script starts containerd, the kubelet and kube-proxy.
# KUBECONFIG names the credentials, IMAGES the directory of the images' archives, and CNI_PATH that of the CNI plugins.
set -euo pipefail
# shellcheck source=kernel.sh
source "$(dirname "$0")/kernel.sh"
n=$1 disk=$2

umount --lazy /sys
mount_kernel ""
mount -t tmpfs tmpfs /run
mkdir -p "$disk"/{lib,log}
mount --bind "$disk/lib" /var/lib
mount --bind "$disk/log" /var/log
# The kubelet writes these settings, which belong to the whole kernel.
for setting in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_maxkeys,keys/root_maxbytes}; do
  cat "/proc/sys/$setting" >"/run/${setting##*/}"
  mount --bind "/run/${setting##*/}" "/proc/sys/$setting"
done
mount --make-rshared / # The CSI driver propagates mounts from its pods.

hostname "machine-$n"
ip link set lo up
ip address add "10.200.0.1$n/24" dev eth0
ip link set eth0 up
ip route add 10.96.0.0/16 dev eth0
for other in {1..9}; do
  [ "$other" = "$n" ] || ip route add "10.244.$other.0/24" via "10.200.0.1$other"
done
echo 1 >/proc/sys/net/ipv4/ip_forward
echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables

mkdir /run/cni
cat >/run/cni/pods.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isDefaultGateway": true,
  "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "10.244.$n.0/24"}}]}
END

# No program asks for a lower OOM score or a higher limit, so the test does not need CAP_SYS_RESOURCE.
cat >/run/containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "lab.invalid/pause:1"
  restrict_oom_score_adj = true
  disable_apparmor = true
  cni = {bin_dir = "$CNI_PATH", conf_dir = "/run/cni"}
END
score=$(cat /proc/self/oom_score_adj)
cat >/run/kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}} # Only the enclosure reaches the port.
authorization: {mode: AlwaysAllow}
cgroupDriver: cgroupfs
failSwapOn: false
oomScoreAdj: $score
maxOpenFiles: $(ulimit -Hn)
clusterDNS: [10.200.0.1]
clusterDomain: cluster.local
resolvConf: ""
evictionHard: {memory.available: "0%", nodefs.available: "0%", nodefs.inodesFree: "0%", imagefs.available: "0%"}
imageGCHighThresholdPercent: 100
makeIPTablesUtilChains: false
volumePluginDir: /var/lib/kubelet/flex
nodeLeaseDurationSeconds: 12
featureGates: {KubeletCrashLoopBackOffMax: true}
crashLoopBackOff: {maxContainerRestartPeriod: 20s} # The default of five minutes exceeds the patience of the tests.
END

containerd --config /run/containerd.toml >>/var/log/containerd.log 2>&1 &
until [ -S /run/containerd/containerd.sock ]; do sleep 0.1; done
if [ ! -e /var/lib/imported ]; then
  for archive in "$IMAGES"/*.tar; do ctr --namespace k8s.io images import "$archive"; done
  touch /var/lib/imported
fi

# supervise COMMAND… restarts a program that exits, as an init system does.
supervise() {
  while sleep 0.2; do "$@" >>"/var/log/$1.log" 2>&1 || true; done
}
supervise kubelet --config /run/kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip "10.200.0.1$n" \
  --node-labels "topology.kubernetes.io/zone=zone-$(((n - 1) % 3 + 1))" &
# The zeros keep kube-proxy from changing the kernel's settings.
supervise kube-proxy --kubeconfig "$KUBECONFIG" --proxy-mode nftables --cluster-cidr 10.244.0.0/16 --oom-score-adj "$score" \
  --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0 &
wait
