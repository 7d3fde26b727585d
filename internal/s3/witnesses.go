package s3

import (
	"time"

	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/core/witness"
)

// witnessRetries sets the delay before a failed check of the witnesses is retried. Its first delay is also the interval
// at which a server looks for a layout that needs a new check.
var witnessRetries = backoff.Policy{First: 2 * time.Second, Max: 2 * time.Minute}

// keepWitnesses checks the witnesses whenever this process cannot trust them, and otherwise daily, until the server is closed.
func (s *Server) keepWitnesses() {
	p := peer.Of(s.s.Client())
	var checked time.Time
	for failures := 0; s.running.Err() == nil; wait.For(s.running, witnessRetries.Delay(failures)) {
		if p.TrustsWitnesses() && time.Since(checked) < witness.Grace {
			continue
		}
		checked = time.Now()
		err := s.catalog.CheckWitnesses(s.running)
		if err == nil || p.TrustsWitnesses() { // The removal of unused witnesses can wait for the next day.
			failures = 0
			continue
		}
		failures++
		if s.running.Err() == nil {
			s.cfg.Log.Warn("cannot check the witnesses of users and bucket settings; will retry", "err", err)
		}
	}
}
