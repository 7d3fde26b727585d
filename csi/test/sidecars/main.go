// Command sidecars stands in for Kubernetes' CSI sidecars in the tests with real kubelets. It is not a part of a release.
//
// The first argument is the role: registrar, attacher or provisioner. The other arguments are the flags that the chart
// passes to the real sidecar. Unlike the real sidecars, the program polls instead of watching, and elects no leader.
package main

import (
	"context"
	"flag"
	"log"
	"os"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/foci-store/foci/csi/internal/kubeapi"
)

const pollInterval = time.Second

// controller holds the connections of a sidecar in the controller's pod.
type controller struct {
	csi.ControllerClient
	api    *kubeapi.Client
	driver string
	fsType string
}

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: sidecars registrar|attacher|provisioner FLAGS")
	}
	role, flags := os.Args[1], flag.NewFlagSet("sidecars", flag.ExitOnError)
	socket := flags.String("csi-address", "", "path of the driver's socket")
	kubeletPath := flags.String("kubelet-registration-path", "", "path of the driver's socket for the kubelet")
	timeout := flags.Duration("timeout", time.Minute, "time limit of one poll")
	fsType := flags.String("default-fstype", "", "file system type of new volumes")
	flags.Bool("leader-election", false, "accepted without effect")
	flags.Bool("extra-create-metadata", false, "accepted without effect")
	check(flags.Parse(os.Args[2:]))

	conn, err := grpc.NewClient("unix://"+*socket, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
	check(err)
	info, err := csi.NewIdentityClient(conn).GetPluginInfo(context.Background(), &csi.GetPluginInfoRequest{})
	check(err)
	if role == "registrar" {
		log.Fatal(register(info.Name, *kubeletPath))
	}
	api, err := kubeapi.InPod()
	check(err)
	c := &controller{csi.NewControllerClient(conn), api, info.Name, *fsType}
	poll := map[string]func(context.Context) error{"attacher": c.syncAttachments, "provisioner": c.syncVolumes}[role]
	if poll == nil {
		log.Fatalf("the role %q is unknown", role)
	}
	for range time.Tick(pollInterval) {
		ctx, cancel := context.WithTimeout(context.Background(), *timeout)
		if err := poll(ctx); err != nil {
			log.Print(err)
		}
		cancel()
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// object is a JSON object in a request.
type object = map[string]any

type metadata struct {
	Name, Namespace, UID, DeletionTimestamp string
	Annotations                             map[string]string
}

// capabilityOf returns the capability for a volume's first access mode.
func capabilityOf(modes, options []string) *csi.VolumeCapability {
	mode := map[string]csi.VolumeCapability_AccessMode_Mode{
		"ReadWriteOnce": csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER,
		"ReadOnlyMany":  csi.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY,
		"ReadWriteMany": csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER,
	}[modes[0]]
	return &csi.VolumeCapability{
		AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{MountFlags: options}},
		AccessMode: &csi.VolumeCapability_AccessMode{Mode: mode},
	}
}
