package sigv4

import "sync"

// Secrets are those of one client: several are valid while keys are rotated. A client mostly
// signs with the same key all day, so the last keys are kept. It is safe for concurrent use.
type Secrets struct {
	list []string

	mu           sync.Mutex
	date, region string   // guarded by mu, as are the keys
	keys         [][]byte // that sign on that date for that region
}

// NewSecrets returns the secrets of a client.
func NewSecrets(list ...string) *Secrets { return &Secrets{list: list} }

// keysFor are the keys that sign a claim, one for each secret.
func (s *Secrets) keysFor(c *Claim) [][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keys == nil || s.date != c.date || s.region != c.region {
		s.keys = nil
		for _, secret := range s.list {
			s.keys = append(s.keys, c.signingKey(secret))
		}
		s.date, s.region = c.date, c.region
	}
	return s.keys
}
