package sim

import (
	"cmp"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
)

// refillSeed returns the i-th seed with repeated refills. Consecutive seeds cycle through the workloads. The length of
// the cycle is not a multiple of three, because every third seed of a workload is a variant of that workload.
func refillSeed(i uint64) uint64 {
	workloads := []uint64{Swaps, Codes, Fences, Codes, Voids, Codes, Versions, Codes, Regroups + Swaps, 0, Inserts, Codes, Copies}
	return Refills + workloads[i%uint64(len(workloads))] + i
}

// TestRefills checks the guarantees of coded and replicated buckets whose disks are replaced in turn. The flag -seeds
// gives the total number of seeds, and the default is a quarter of the usual budget.
func TestRefills(t *testing.T) {
	n := cmp.Or(*seeds, (budget()+3)/4)
	var sum Counts
	for i := range uint64(n) {
		more, err := runSeeds(refillSeed(*from+i), 1, Mutant(*mutantFlag))
		if err != nil {
			t.Fatal(err)
		}
		sum.Add(&more)
	}
	t.Logf("%d seeds: %+v", n, sum)
	if n >= 50 && (sum.Refilled < n || sum.Code.CodedRefills == 0 || sum.QuorumReads == 0) {
		t.Errorf("%d runs had %d refills after the faults, %d coded refills and %d reads through a fixed quorum", n, sum.Refilled, sum.Code.CodedRefills, sum.QuorumReads)
	}
}

// script is a healthy cluster of three groups, in which a test arranges the replicas of one object.
type script struct {
	*cluster
	t     *testing.T
	id    foci.ID
	three []*node
}

const scriptKey = "cell"

// playScript runs a test on several clusters, and returns the first violated guarantee.
func playScript(t *testing.T, play func(*script) error) error {
	for seed, runs := uint64(Swaps), 0; runs < 5; seed++ {
		if drawGroups(seed) != 3 {
			continue
		}
		runs++
		c := newCluster(Refills+seed, Correct)
		c.heal()
		c.busyRate = 0
		for _, n := range c.nodes {
			n.slowSyncRate = 0
		}
		for _, cl := range c.allClients() {
			cl.clock = 0
		}
		s := &script{cluster: c, t: t, id: objectID(scriptKey)}
		s.three = c.owners(rangeOf(s.id))
		s.do(check.Put)
		if err := play(s); err != nil {
			return err
		}
	}
	return nil
}

// do changes the object on all replicas.
func (s *script) do(a check.Action) {
	s.t.Helper()
	if err := s.mustAct(s.clients[0], a, scriptKey, foci.All); err != nil {
		s.t.Fatal(err)
	}
}

// promise makes the first replica promise a ballot far ahead of the clocks, and the other replicas a present ballot.
func (s *script) promise() {
	for i, n := range s.three {
		m := &wire.Prepare{ID: s.id, Ballot: foci.Version{Time: n.wall(), Nonce: 1}}
		if i == 0 {
			m.Ballot.Time += int64(time.Hour)
		}
		m.Evidence = version.Evidence{Held: m.Ballot.Time}
		if _, outbid, err := n.disk.promises.Prepare(m, share.Who{Member: true}, n.disk.newest(s.id), n.wall()); err != nil || !outbid.IsZero() {
			s.t.Fatalf("node %d has not promised %v: outbid by %v, %v", n.at, m.Ballot, outbid, err)
		}
	}
}

// store adds a record just above the newest record to one replica.
func (s *script) store(n *node, op record.Op, meta []byte) {
	rec := record.Record{Entry: record.Entry{Op: op, Version: foci.Version{Time: n.disk.newest(s.id).Time + 1, Nonce: 1}}, ID: s.id, Name: nameOf(scriptKey), Meta: meta}
	rec.Seal()
	if _, err := n.disk.apply(&rec); err != nil {
		s.t.Fatal(err)
	}
}

// TestReadAtAllSupersedesLoneRecord gives one replica a record that the others have promised to reject. That replica
// takes no part in a confirmation, because its promise is far ahead of the clocks, and the other replicas agree.
func TestReadAtAllSupersedesLoneRecord(t *testing.T) {
	for name, arrange := range map[string]func(*script){
		"an unfinished write": func(s *script) { s.store(s.three[0], record.OpRemove, nil) },
		"a partly destroyed tombstone": func(s *script) {
			s.do(check.Remove)
			for _, n := range s.three[1:] {
				n.disk.drop(s.id, new(n.disk.replicaState(s.id)))
			}
		},
	} {
		play := func(s *script) error {
			arrange(s)
			s.promise()
			return s.mustAct(s.clients[0], check.Get, scriptKey, foci.All)
		}
		t.Run(name, func(t *testing.T) {
			if err := playScript(t, play); err != nil {
				t.Error(err)
			}
			if !mutant.Available {
				return
			}
			defer mutant.Choose(mutant.DisputesIgnored)()
			if err := playScript(t, play); !broken(err) {
				t.Errorf("with the mutant %s, the reads end with %v", mutant.DisputesIgnored, err)
			}
		})
	}
}

// TestHintEndsDespiteRejectedVoid checks that a void in one replica's history does not keep a hint forever, if the other
// replicas have promised to reject the void. Such a hint would stop anti-entropy for its group.
func TestHintEndsDespiteRejectedVoid(t *testing.T) {
	err := playScript(t, func(s *script) error {
		holder := s.three[0]
		voided := holder.disk.newest(s.id)
		s.store(holder, record.OpVoid, (&record.Void{Version: voided}).Append(nil))
		s.do(check.Put)
		s.promise()
		holder.hints.storeHint(&wire.Hint{Target: wire.Target{Epoch: s.epoch, Group: 1}, ID: s.id, Missed: 2, Version: voided}, func(quorum.Answer) {})
		return s.drain()
	})
	if err != nil {
		t.Error(err)
	}
}
