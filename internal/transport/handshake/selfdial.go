package handshake

import (
	"crypto/rand"
	"sync"

	"github.com/foci-store/foci"
)

// ErrSelf reports that a process has dialled itself. Test for it with
// [errors.Is]. It does not indicate a faulty address.
var ErrSelf = foci.Errorf(foci.Denied, "the address belongs to this node")

// selfDialDetector holds the nonces of this process's unanswered hellos. If one of its
// own listeners receives such a nonce, the process has dialled itself. Another
// process with the same node ID sends a different nonce.
type selfDialDetector struct {
	mu  sync.Mutex
	out map[[NonceSize]byte]bool // true if a listener has received the nonce; guarded by mu
}

// begin generates and registers a nonce for a hello.
func (s *selfDialDetector) begin() (nonce [NonceSize]byte) {
	_, _ = rand.Read(nonce[:]) // never fails
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.out == nil {
		s.out = map[[NonceSize]byte]bool{}
	}
	s.out[nonce] = false
	return nonce
}

// end forgets a nonce.
func (s *selfDialDetector) end(nonce [NonceSize]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.out, nonce)
}

// recognise marks the nonce of an incoming hello as received, if this process sent that nonce.
func (s *selfDialDetector) recognise(claim []byte) {
	if len(claim) < NonceSize {
		return
	}
	nonce := [NonceSize]byte(claim)
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ours := s.out[nonce]; ours {
		s.out[nonce] = true
	}
}

// received reports whether a listener of this process has received a nonce.
func (s *selfDialDetector) received(nonce [NonceSize]byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.out[nonce]
}
