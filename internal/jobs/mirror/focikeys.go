package mirror

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// fociKeys chooses how another Foci cluster encrypts the copies.
type fociKeys struct {
	cluster *client.Client
	options Spec

	mu     sync.Mutex
	absent map[string]time.Time // absent holds, for each missing master key, the time when the cluster was found to lack it.
}

func newFociKeys(dst *client.Client, spec Spec) *fociKeys {
	return &fociKeys{cluster: dst, options: spec, absent: map[string]time.Time{}}
}

// absentFor is how long the mirror caches the absence of a master key.
const absentFor = time.Minute

// errNoKey reports that the destination cannot encrypt a copy.
var errNoKey error = &foci.Error{
	Kind: foci.Conflict, Msg: "the object is encrypted, but the destination has no master key for its copy",
	Fix: "give the destination's nodes a master key, or change the mirror to skip encrypted objects or to allow plain text",
}

// encryptionFor returns the encryption for a copy. It prefers the master key that has the same name as the source's
// key, then the destination bucket's key, and then the default key. It fails with [errNoKey].
func (k *fociKeys) encryptionFor(ctx context.Context, source client.Encryption) (client.Encryption, error) {
	if source.Key == "" {
		return source, nil
	}
	var unknown error
	for _, key := range []string{source.Key, k.cluster.Bucket(k.options.Bucket).Encryption.Key, client.DefaultKey} {
		has, err := k.has(ctx, key)
		if has {
			return client.Encryption{Key: key}, nil
		}
		unknown = cmp.Or(unknown, err)
	}
	if unknown == nil && k.options.AllowPlaintext {
		return client.Encryption{}, nil
	}
	return client.Encryption{}, cmp.Or(unknown, errNoKey)
}

func (k *fociKeys) has(ctx context.Context, key string) (bool, error) {
	k.mu.Lock()
	since := k.absent[key]
	k.mu.Unlock()
	if key == "" || time.Since(since) < absentFor {
		return false, nil
	}
	err := k.cluster.CheckEncryption(ctx, client.Encryption{Key: key})
	if !isKind(foci.Invalid, err) {
		return err == nil, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.absent[key] = time.Now()
	return false, nil
}

// skips reports whether an error means that the mirror leaves out an encrypted object.
func (k *fociKeys) skips(err error) bool { return k.options.SkipEncrypted && errors.Is(err, errNoKey) }

// chooseEncryption makes sure that the destination can store the objects of a source with the given default
// encryption. It returns the default for a new bucket, which protects the writes after a failover, or nil.
func (k *fociKeys) chooseEncryption(ctx context.Context, source client.Encryption) (_ *client.Encryption, notes []string, err error) {
	e, err := k.encryptionFor(ctx, source)
	switch {
	case source.IsZero():
		return nil, nil, nil
	case k.skips(err):
		return nil, []string{"the destination has no master key, so encrypted objects are left out"}, nil
	case err != nil:
		return nil, nil, err
	case e.IsZero():
		return nil, []string{"the destination has no master key, so encrypted objects are stored there in plain text"}, nil
	}
	return &e, nil, nil
}
