package sigv4

import "sync"

// Secrets holds the secrets of one client. Several are valid during a key rotation. Secrets caches
// the signing keys of the last date and region, because a client usually signs with the same key
// all day. It is safe for concurrent use.
type Secrets struct {
	list []string

	mu           sync.Mutex
	date, region string   // guarded by mu, as are the keys
	keys         [][]byte // keys are the signing keys for date and region.
}

// NewSecrets returns the secrets of a client.
func NewSecrets(list ...string) *Secrets { return &Secrets{list: list} }

// keysFor returns the signing keys for a claim, one for each secret.
func (s *Secrets) keysFor(c *Claim) [][]byte {
	if c.sts {
		return s.derive(c) // The cache holds only the keys for S3.
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keys == nil || s.date != c.date || s.region != c.region {
		s.keys, s.date, s.region = s.derive(c), c.date, c.region
	}
	return s.keys
}

func (s *Secrets) derive(c *Claim) (keys [][]byte) {
	for _, secret := range s.list {
		keys = append(keys, c.signingKey(secret))
	}
	return keys
}
