package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// Only client requests shorten the steps of background work, and each request releases the device when it ends.
func TestBackgroundWorkYieldsOnlyToClients(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cfg := config(t)
		sealed(&cfg)
		cfg.FS = vfs.WithErrors(cfg.FS, func(op vfs.Op) error {
			if strings.Contains(op.Path, "/segments/") {
				time.Sleep(time.Millisecond) // Only requests that take time keep a device busy.
			}
			return nil
		})
		g := &guarded{layout: cfg.Layout, node: start(t, cfg)}
		g.become(t, "*=rw,admin")
		device := g.node.OwnBackend(g.node.Status().Backends[0].ID).Device()
		put := func(class foci.Class, key string) {
			s := g.store("photos", key)
			if _, err := g.link.Call(t.Context(), class, methodOf(s), s.Append(nil), s.Record.Payload); err != nil {
				t.Fatal(err)
			}
		}
		idle := pace.NewDevice().NewTask(pace.Normal, nil).StepBytes()
		task := device.NewTask(pace.Normal, nil)
		for i := range 200 {
			put(foci.Recovery, fmt.Sprint("repaired", i))
		}
		if got := task.StepBytes(); got != idle {
			t.Errorf("after repairs, a step has %d bytes, want %d as on an idle device", got, idle)
		}
		uploads := 0
		testwait.True(t, time.Minute, "the puts of a client to shorten the steps", func() bool {
			for range 100 {
				uploads++
				put(foci.Reg, fmt.Sprint("uploaded", uploads))
			}
			return task.StepBytes() < idle
		})
		testwait.True(t, time.Minute, "the device to become idle", func() bool { return !device.HasClients() })
	})
}
