package quorum

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
)

// unconfirmable returns a read whose first confirmation has failed, and whose second quorum is in doubt too. The read has
// just queried the remaining group.
func unconfirmable(t *testing.T) (*Read, *story) {
	r, s := read(t, nil)
	s.state("query 1", replicaStateOf(base))
	s.answer("query 2", doubted(base))
	s.fails("bring 2 to 2", foci.TooLarge)
	s.asks("query 1", "query 2", "bring 2 to 2", "query 1", "query 3")
	s.state("query 1", replicaStateOf(base))
	s.answer("query 3", doubted(base))
	s.asks("query 2")
	s.going()
	return r, s
}

func TestReadInDoubtQueriesOtherGroups(t *testing.T) {
	r, s := unconfirmable(t)
	s.state("query 2", replicaStateOf(base))
	s.found(r, []foci.Group{1, 2, 3}, base)
}

func TestReadInDoubtRepeatsConfirmation(t *testing.T) {
	for name, respond := range map[string]func(*story){
		"the other group is in doubt": func(s *story) { s.answer("query 2", doubted(base)) },
		"the other group fails":       func(s *story) { s.fails("query 2", foci.Unreachable) },
		"the other group is silent":   func(s *story) { s.passes(minWiderWait) },
	} {
		t.Run(name, func(t *testing.T) {
			_, s := unconfirmable(t)
			respond(s)
			s.asks("bring 3 to 3")
			s.going()
		})
	}
}

func TestReadInDoubtExplainsItsFailure(t *testing.T) {
	r, s := read(t, func(c *Config) { c.Plan.Groups, c.Restarts, c.Deadline = []foci.Group{1}, 1, time.Minute })
	for range 2 {
		s.answer("query 1", doubted(base))
		s.fails("bring 1 to 1", foci.TooLarge)
	}
	_, err := r.Result()
	s.failed(err, foci.NoQuorum)
	if !strings.Contains(err.Error(), "could not be confirmed") {
		t.Errorf("the error does not name the cause: %v", err)
	}
}

func TestReadAtLevelOneIgnoresDoubt(t *testing.T) {
	r, s := read(t, func(c *Config) { c.Level = foci.One })
	s.answer("query 1", doubted(base))
	s.found(r, []foci.Group{1}, base)
}
