package deploy

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"
)

// encloseKubelets calls enclose with the programs of Kubernetes, and builds the images first.
func encloseKubelets(t *testing.T, images []image) string {
	return enclose(t, func(dir string) (visible, env []string) {
		cni := filepath.Join(needKubelets(t), "usr/lib/cni")
		visible = append(programDirs(t, kubeletPrograms...), cni)
		for _, im := range images {
			im.write(t, filepath.Join(dir, "images"))
		}
		return visible, []string{"CNI_PATH=" + cni}
	})
}

var kubeletPrograms = []string{
	"helm", "kubectl", "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "coredns", "kubelet", "kube-proxy",
	"containerd", "containerd-shim-runc-v2", "ctr", "runc", "busybox", "nft", "pkill", "git", "tar",
}

// needKubelets skips the test unless FOCI_KUBELETS is set and the machine can run it. It returns the directory that
// fetch-runtime.sh has filled, and adds that directory's programs to PATH.
func needKubelets(t *testing.T) string {
	if os.Getenv("FOCI_KUBELETS") == "" {
		t.Skip("the tests with real kubelets take minutes: set FOCI_KUBELETS=1")
	}
	needSystem(t)
	if _, err := os.Stat("/proc/sys/net/bridge"); err != nil {
		t.Skip("Services need the kernel module br_netfilter: run modprobe br_netfilter")
	}
	runtime := cmp.Or(os.Getenv("FOCI_RUNTIME"), "/")
	for _, dir := range []string{"bin", "usr/bin", "usr/sbin"} {
		t.Setenv("PATH", filepath.Join(runtime, dir)+":"+os.Getenv("PATH"))
	}
	need(t, filepath.Join(runtime, "usr/lib/cni/bridge"))
	return runtime
}
