//go:build unix

package clustercmd_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/transport/network"
)

// These tests cover the findings whose steps need hands. A stand-in does what the step says.

func TestOtherFilesAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		c.disk.capacity.Store(1)
		c.try("put --ack all docs/refused", strings.Repeat("x", 4<<20))
		endByHand(t, doctor.DiskFilledByOthers, "remove some of those files", func() { c.disk.capacity.Store(0) }, "-R", c.Addrs[0])
	})
}

func TestOpeningDiskAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newSSDCluster(t)
		c.check(c.Stop(1))
		segments := filepath.Join(c.Dir(1), backendDirName, "segments")
		release := c.block(func(op vfs.Op) bool { return strings.HasPrefix(op.Path, segments) })
		c.check(c.Start(1))
		endByHand(t, doctor.DiskOpening, "wait until the disk joins", release, "-R", c.Addrs[0])
	})
}

func TestFailingDiskAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newHealingCluster(t, 4, 0)
		c.rejectsWrites.Store(true)
		f := awaitCode(t, doctor.DiskFailing, "-R", c.Addrs[0])
		for _, line := range (remedyTest{advice: []string{"or add another disk", "then run foci disk remove"}}).commands([]doctor.Finding{f}) {
			c.confirm(strings.ReplaceAll(line, "DIR", "new-disk"))
		}
		awaitEnd(t, doctor.DiskFailing, "-R", c.Addrs[0])
	})
}

func TestLateScrubAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		rate := int64(1)
		c := &faultyCluster{t: t, Cluster: clitest.StartNodes(t, 1, func(_ int, cfg *node.Config) { cfg.ScrubEvery, cfg.ScrubRate = time.Minute, rate })}
		c.put("docs/large", strings.Repeat("x", 2<<20))
		c.foci("scrub")
		endByHand(t, doctor.ScrubLate, "raise or remove rate", func() {
			rate = 0
			c.check(errors.Join(c.Stop(0), c.Start(0)))
		})
	})
}

func TestBrokenKeyFilesAsAdvised(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		serveAudited(t)
		for name, code := range map[string]doctor.Code{"cluster.key": doctor.KeyFileInvalid, "deny": doctor.DenyListInvalid} {
			good := clitest.ReadFile(t, name)
			clitest.WriteFile(t, name, []byte("garbage\n"))
			endByHand(t, code, "correct the file", func() { clitest.WriteFile(t, name, good) })
		}
	})
}

func TestMissingMasterKeyAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		keys := testcluster.MasterKeys
		c := &faultyCluster{t: t, Cluster: clitest.StartNodes(t, 1, func(_ int, cfg *node.Config) { cfg.MasterKeys = keys })}
		c.foci("bucket create vault --encrypt")
		c.put("vault/secret", keptContent)
		keys = nil
		c.check(errors.Join(c.Stop(0), c.Start(0)))
		endByHand(t, doctor.MasterKeyMissing, "copy the master key file", func() {
			keys = testcluster.MasterKeys
			c.check(errors.Join(c.Stop(0), c.Start(0)))
		})
	})
}

// The route tables of a test cluster are fixed, so this test takes the last step, which accepts the risk.
func TestOddRouteTablesAreAccepted(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &faultyCluster{t: t, Cluster: testcluster.Start(t, testcluster.Config{
			Tables: [][]foci.Table{{0, 1}, {0, 3}, {0, 2}, {3}}, Groups: 3, // Clients in table 1 have no relay to the last node.
			Change: func(_ int, cfg *node.Config) { cfg.Classes[foci.Recovery].Tables = foci.TablesInOrder(0) },
		})}
		found := awaitFindings(t, "the findings", func(found []doctor.Finding) bool {
			return slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Code == doctor.ClassTable })
		}, "-R", c.Addrs[0])
		for _, line := range (remedyTest{advice: []string{"to accept this risk"}}).commands(found) {
			c.foci(line)
		}
		awaitFindings(t, "the findings to end", noFindings, "-R", c.Addrs[0])
	})
}

func TestSlowDiskAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const measuring = 7 * time.Minute // A disk's service time is that of its fastest minute in the last five minutes.
		var isShared atomic.Bool
		clitest.StartNodes(t, 2, func(i int, cfg *node.Config) {
			cfg.FS = vfs.WithErrors(testcluster.Unsynced(vfs.OS()), func(vfs.Op) error {
				if i == 1 && isShared.Load() {
					<-time.After(200 * time.Millisecond)
				}
				return nil
			})
		})
		isShared.Store(true)
		bubble.Sleep(measuring)
		endByHand(t, doctor.DiskSlow, "whether another program uses the disk", func() {
			isShared.Store(false)
			bubble.Sleep(measuring)
		})
	})
}

func TestPausedConversionAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &faultyCluster{t: t, disk: newFaultyDisk()}
		c.Cluster = testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(4), Groups: 4, Change: func(_ int, cfg *node.Config) {
			cfg.Backends, cfg.FS = []node.Backend{{Dir: filepath.Join(cfg.Dir, backendDirName)}}, c.disk
			useFewPoints(cfg.Layout)
		}})
		c.foci("bucket create docs --erasure 2+2 --yes")
		c.put("docs/large", strings.Repeat("x", 3<<20))
		c.foci("bucket set docs --erasure 3+1 --yes")
		c.disk.capacity.Store(diskReserve + 24<<20) // A conversion leaves 32 MiB free.
		f := awaitCode(t, doctor.ConversionPaused, "-R", c.Addrs[0])
		c.awaitOutput("status --json", `"paused":true`)
		for _, line := range (remedyTest{advice: deleteAdvice}).commands([]doctor.Finding{f}) {
			c.foci(strings.ReplaceAll(line, "KEY", "docs/large"))
		}
		awaitEnd(t, doctor.ConversionPaused, "-R", c.Addrs[0])
	})
}

func TestCrowdedZoneAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCrowdedCluster(t, func(cfg *node.Config) {
			cfg.Place = layout.Place{Machine: filepath.Base(cfg.Dir), Zone: cfg.Place.Machine}
		})
		for _, line := range awaitCode(t, doctor.ZoneCrowded, "-R", c.Addrs[0]).Steps[0].Commands {
			c.confirm(strings.TrimPrefix(line, "foci "))
		}
		awaitEnd(t, doctor.ZoneCrowded, "-R", c.Addrs[0])
	})
}

func TestWrongIndexAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		c.restartAfter(1, func(dir string) error {
			return misplaceObject(dir, c.Layout.Backends[1].ID, foci.Name{Bucket: "docs", Key: "kept"})
		})
		c.refuses("scrub --wait", "index does not match")
		endByHand(t, doctor.IndexWrong, "restart the node", func() { c.check(errors.Join(c.Stop(1), c.Start(1))) }, "-R", c.Addrs[0])
		c.foci("scrub --wait") // Any restart ends the finding, so only a scrub shows that the index is right.
		c.prints("get --read all docs/kept", keptContent)
	})
}

// misplaceObject gives an object a wrong log offset in the index of a closed backend.
func misplaceObject(dir string, backend foci.BackendID, n foci.Name) error {
	files := testcluster.Unsynced(vfs.OS())
	o := index.Options{FS: files, Dir: dir, Backend: backend, CacheBytes: 1 << 20, MemTableBytes: 1 << 20, Logger: slog.New(slog.DiscardHandler)}
	x, err := index.Open(&o, vfs.WaitForSpace(files, time.Second))
	if err != nil {
		return err
	}
	defer x.Close()
	id := foci.ObjectID(n)
	object, _, err := x.Object(&id)
	if err != nil {
		return err
	}
	object.Loc.Offset += 8
	rows := x.NewRows()
	defer rows.Close()
	return errors.Join(rows.SetObject(&id, n, &object), rows.Commit(), x.Flush())
}

// firewall is a node's network. It refuses new outgoing connections while isClosed is set.
type firewall struct {
	network.Network
	isClosed *atomic.Bool
}

func (f firewall) Dial(ctx context.Context, kind, addr string) (net.Conn, error) {
	if f.isClosed.Load() {
		return nil, errors.New("connection refused")
	}
	return f.Network.Dial(ctx, kind, addr)
}

// TestUnexplainedOutageAsAdvised cuts a node off from the other nodes, but not from the client. Only foci doctor probes
// the network, so foci status knows the outage without its cause.
func TestUnexplainedOutageAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var isClosed atomic.Bool
		c := &faultyCluster{t: t, Cluster: clitest.StartGroups(t, 3, func(_ int, cfg *node.Config) {
			cfg.Network = firewall{cfg.Network, &isClosed}
			useFewPoints(cfg.Layout)
		})}
		c.foci("bucket create docs")
		c.put("docs/kept", keptContent)
		isClosed.Store(true)
		c.check(errors.Join(c.Stop(2), c.Start(2)))
		outage := c.statusWhen("the outage", func(s *doctor.Summary) bool {
			return len(s.Findings) > 0 && s.Findings[0].Code == doctor.Unavailable
		}).Findings[0]
		c.awaitOutput(strings.TrimPrefix(outage.Steps[0].See[0], "foci "), "in the firewall")
		isClosed.Store(false)
		c.statusWhen("the end of the outage", func(s *doctor.Summary) bool { return len(s.Findings) == 0 })
		c.prints("get --read all docs/kept", keptContent)
	})
}
