package quorum

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

func TestPresence(t *testing.T) {
	const success = foci.NumKinds
	lacks, has, freed := record.ReplicaState{}, record.ReplicaState{Newest: at(5)}, record.ReplicaState{Newest: at(6)}
	quorumLacks := func(s *story) {
		s.state("query 1", lacks)
		s.state("query 2", lacks)
		s.asks("query 1", "query 2", "query 3")
		s.going()
	}
	for title, c := range map[string]struct {
		plot func(s *story)
		want foci.Kind
	}{
		"one group of the quorum has it": {func(s *story) {
			s.state("query 1", has)
			s.state("query 2", lacks)
			s.asks("query 1", "query 2")
		}, success},
		"one group missed that it was freed": {func(s *story) {
			s.state("query 1", has)
			s.state("query 2", freed)
		}, foci.Gone},
		"only the last group has it": {func(s *story) { quorumLacks(s); s.state("query 3", has) }, success},
		"no group has it":            {func(s *story) { quorumLacks(s); s.state("query 3", lacks) }, foci.Gone},
		"the last group fails":       {func(s *story) { quorumLacks(s); s.fails("query 3", foci.NotReady) }, foci.NoQuorum},
		"the last group is silent":   {func(s *story) { quorumLacks(s); s.passes(deadline) }, foci.NoQuorum},
		"too few groups respond": {func(s *story) {
			s.fails("query 1", foci.NotReady)
			s.fails("query 2", foci.NotReady)
		}, foci.NoQuorum},
	} {
		t.Run(title, func(t *testing.T) {
			m := NewPresence(config(), foci.ObjectID(name), at(5))
			s := begin(t, m)
			c.plot(s)
			if c.want != success {
				s.failed(m.Result(), c.want)
				return
			}
			s.ended()
			if err := m.Result(); err != nil {
				t.Error(err)
			}
		})
	}
}
