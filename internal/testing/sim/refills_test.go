package sim

import (
	"cmp"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/repair"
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
	if n >= 1000 && sum.InPlace == 0 {
		t.Errorf("%d runs had no confirmation in place", n)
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

// TestConfirmationInPlace marks content that cannot be stored again as in doubt on all replicas. One replica has an append
// that the others have promised to reject.
func TestConfirmationInPlace(t *testing.T) {
	err := playScript(t, func(s *script) error {
		s.inPlaceRate = 1
		base := s.three[0].disk.newest(s.id)
		s.store(s.three[0], record.OpAppend, nil)
		for _, n := range s.three {
			promised := foci.Version{Time: max(n.wall(), base.Time+2), Nonce: 1}
			if _, err := n.disk.promises.Inherit(&wire.HandoffState{Promised: promised}, n.wall()); err != nil {
				return err
			}
			if _, err := n.disk.promises.Distrust(s.id, base, true, n.wall()); err != nil {
				return err
			}
		}
		for i, n := range s.three {
			var failed error
			g := s.members()[i]
			n.hints.repair(repair.Job{ID: s.id, One: g, Other: g}, func(err error) { failed = err })
			if err := cmp.Or(s.drain(), failed); err != nil {
				return err
			}
		}
		if got := s.stateOf(s.id, 2); !s.agreeWithoutDoubt(s.id, s.members()) || got.ReplicaState.Base != base || got.ReplicaState.Count != 2 {
			t.Errorf("group 2 has %+v and %+v; want the base %v and the append on all replicas, without a doubt", got.ReplicaState, got.Promises, base)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// TestConfirmationInPlaceAdoptsOlderBallot gives one replica a newer base, as a compare-and-set leaves it after a failed
// store. Another replica must not end its doubt about the content that this base replaces.
func TestConfirmationInPlaceAdoptsOlderBallot(t *testing.T) {
	err := playScript(t, func(s *script) error {
		s.inPlaceRate = 1
		doubter, holder := s.three[0], s.three[2]
		if _, err := doubter.disk.promises.Distrust(s.id, doubter.disk.newest(s.id), true, doubter.wall()); err != nil {
			return err
		}
		var l record.Lineage
		s.store(holder, l.Op(false, nameOf(scriptKey)), l.Append(nil))
		want := holder.disk.newest(s.id)
		var failed error
		doubter.hints.repair(repair.Job{ID: s.id, One: 1, Other: 1}, func(err error) { failed = err })
		if err := cmp.Or(s.drain(), failed); err != nil {
			return err
		}
		if got := s.stateOf(s.id, 1).ReplicaState.Base; got != want || !s.agreeWithoutDoubt(s.id, s.members()) {
			t.Errorf("the replica that was in doubt has the base %v, want %v on all replicas", got, want)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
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
