package soak

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// soak is one run of the test.
type soak struct {
	mode
	*cluster
	began    time.Time
	rng      *rand.Rand // rng chooses the faults.
	diskDeck deck[*disk]
	nodeDeck deck[*node]
	elder    *node // elder is never killed, so that a leak has the whole run to grow.

	stopDeck                   deck[*node] // stopDeck chooses the nodes for foci node can-stop.
	statusAnswers, stopAnswers answers

	credential string         // credential is the file of client, which renews it.
	client     *client.Client // client runs the workload, and has no administrator rights.
	observer   *client.Client // observer only reads the status.
	load       *workload
	monitor    monitor

	recoveries                      map[string][]time.Duration // recoveries holds the duration of each fault, including its checks.
	peakDiskBytes, peakIndexObjects int64
}

func TestSoak(t *testing.T) {
	m := chooseMode(t)
	t.Logf("repeat these faults with FOCI_SOAK_SEED=%d", m.seed)
	s := &soak{mode: m, began: time.Now(), cluster: startCluster(t), rng: rand.New(rand.NewPCG(m.seed, 0)), recoveries: map[string][]time.Duration{}}
	s.statusAnswers, s.stopAnswers = answers{}, answers{}
	addDestination := s.startStore()
	s.setUp(addDestination)

	// The test changes no setting of this cluster from here on.
	s.credential = s.issueCredential("workload")
	s.client = s.dial("workload", s.credential, s.remotes)
	mount := s.mount()
	s.startWorkload(s.client, mount.Dir)
	stopMonitor := s.startMonitor()
	t.Cleanup(stopMonitor)
	s.awaitPermanentItems()
	s.awaitRedundancy()
	s.runFaults()
	s.awaitCounts()

	s.load.stop()
	for _, c := range s.load.churns {
		s.await("the overwritten objects can be read", func(*view) error { return c.Check(t.Context()) })
	}
	s.running.remove("mount")
	must(t, mount.Unmount(patience))
	s.compareLedgers(s.client)
	s.writeProbes()
	s.awaitBackup()
	s.awaitCollection()
	stopMonitor()
	s.printSummary()
	s.compareOutage()
	for _, n := range s.nodes {
		s.kill(n)
	}
	s.restore(addDestination)
}

// setUp runs all administrative commands.
func (s *soak) setUp(addDestination string) {
	s.observer = s.dial("observer", s.path(adminCredential), s.remotes)
	testwait.Until(s.t, patience, "the cluster has three keepers", func() error {
		l, err := topology.Layout(s.t.Context(), s.observer)
		if err != nil {
			return err
		}
		if len(l.Keepers) != 3 || slices.ContainsFunc(l.Keepers, func(k topology.KeeperStatus) bool { return !k.Joined }) {
			return fmt.Errorf("the keepers are %+v", l.Keepers)
		}
		for _, n := range s.nodes {
			if !slices.ContainsFunc(l.Keepers, func(k topology.KeeperStatus) bool { return k.Name == n.name }) {
				s.elder = n
			}
		}
		return nil
	})
	s.createRecoveryKey(s.remoteOf(s.elder))
	for _, line := range append(slices.Clone(bucketSetup), addDestination,
		fmt.Sprintf("user add %s --rights *=rw --secret %s", gatewayUser, s.write("user.secret", gatewaySecret)),
		fmt.Sprintf("healing set --disk-delay %v --node-delay %v", s.diskDelay, s.nodeDelay),
		fmt.Sprintf("backups schedule add soak %s --every %v --keep-last %d", repository, s.backupPeriod, keptBackups),
	) {
		s.administer(s.remoteOf(s.elder), line)
	}
}

func (s *soak) remoteOf(n *node) string { return s.remotes[slices.Index(s.nodes, n)] }

// runFaults injects each basic fault once. In a long run, it instead injects all faults in random rounds.
func (s *soak) runFaults() {
	if s.duration == 0 {
		for _, f := range basicFaults {
			s.survive(f)
		}
		return
	}
	for {
		for _, i := range s.rng.Perm(len(allFaults)) {
			if time.Since(s.began) > s.duration {
				return
			}
			s.survive(allFaults[i])
			s.awaitProgress(s.rng.Int64N(int64(s.calm / s.uploadInterval()))) // The slowest worker sets the time between two faults.
		}
	}
}

func (s *soak) survive(f fault) {
	s.logf("fault: %s", f.name)
	began := time.Now()
	f.inject(s)
	s.stopAsSoonAsAllowed()
	s.awaitRedundancy()
	s.recoveries[f.name] = append(s.recoveries[f.name], time.Since(began))
	s.await("the garbage is within its limits", func(*view) error { return s.checkGarbage() })
}

// logf prints a line with the time of day, which the logs of the nodes also have, and the time since the start.
func (s *soak) logf(format string, args ...any) {
	fmt.Printf("%s %7s %s\n", time.Now().Format("15:04:05.0"), time.Since(s.began).Round(time.Second), fmt.Sprintf(format, args...))
}
