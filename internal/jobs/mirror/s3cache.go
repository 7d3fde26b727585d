package mirror

import (
	"crypto/sha256"
	"sync"

	"github.com/foci-store/foci/internal/core/mirrorplan"
)

// copyCache remembers immutable facts about the destination's versions. It saves one request for each older version of
// a key. The zero value is ready to use.
type copyCache struct {
	mu         sync.Mutex
	young, old map[[16]byte]copyFacts // When the young generation is full, it replaces the old generation.
}

type copyFacts struct {
	copy   *mirrorplan.Copy // copy is nil unless the version's headers have been read.
	oldest bool             // oldest reports that the key has no older version.
}

// cachedCopies is the size of one generation. A full cache holds about 10 MB.
const cachedCopies = 16 << 10

// update applies a change to the facts about a version, and returns them. A nil change only reads them. The
// null version can be replaced, so nothing is remembered about it.
func (c *copyCache) update(key, id string, change func(*copyFacts)) (f copyFacts) {
	if id == "" || id == mirrorplan.NullID {
		return f
	}
	sum := sha256.Sum256([]byte(id + "\x00" + key))
	name := [16]byte(sum[:])
	c.mu.Lock()
	defer c.mu.Unlock()
	f, found := c.young[name]
	if !found {
		f = c.old[name]
	}
	if change == nil {
		return f
	}
	change(&f)
	if c.young == nil || len(c.young) >= cachedCopies {
		c.young, c.old = map[[16]byte]copyFacts{}, c.young
	}
	c.young[name] = f
	return f
}

func (c *copyCache) get(key, id string) copyFacts { return c.update(key, id, nil) }

func (c *copyCache) markOldest(key, id string) {
	c.update(key, id, func(f *copyFacts) { f.oldest = true })
}

func (c *copyCache) remember(key string, v mirrorplan.Copy) {
	c.update(key, v.ID, func(f *copyFacts) { f.copy = &v })
}
