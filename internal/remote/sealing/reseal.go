package sealing

import (
	"bytes"
	"context"
	"crypto/hpke"
	"log/slog"
	"slices"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	// keyCheckInterval is how often a Resealer looks for changed cluster keys, and retries after an error.
	keyCheckInterval = time.Second
	// resealInterval is how often a Resealer reads the record although its keys are unchanged. A restore
	// may have written the record.
	resealInterval = 15 * time.Second
	resealTimeout  = 10 * time.Second
)

// Resealer keeps the gateway keys sealed with exactly the cluster keys of its node. Every node runs one,
// so a rotation does not depend on a running S3 gateway.
//
// The first step of a rotation adds a copy of each gateway key for the new cluster key, and the last step removes the
// copy for the old key. Nodes that are one step apart overwrite each other's records, but they always have a cluster
// key in common.
type Resealer struct {
	Keys    *auth.Keys // Keys is nil if the cluster has no key.
	Session *client.Session

	// seen holds the sealing keys of all cluster keys that this process has had. The process can therefore
	// finish a rotation after the old key has left the file.
	seen []hpke.PrivateKey
	// opened holds the gateway keys by their public keys, so that the process can repair a record that a
	// node with a wrong cluster key has written.
	opened map[string]hpke.PrivateKey
	// public caches the last result of currentKeys, and derivedFrom holds the cluster keys from which that result was
	// derived. Deriving the keys is too expensive to repeat at every check.
	public      [][]byte
	derivedFrom []auth.Key
}

// Run calls [Resealer.Reseal] at the start, after each change of the cluster keys and periodically,
// until ctx ends.
func (r *Resealer) Run(ctx context.Context, log *slog.Logger) {
	sealed, _ := r.currentKeys() // Reseal reports the error.
	var last time.Time
	for {
		keys, _ := r.currentKeys() // Reseal reports the error.
		if !slices.EqualFunc(keys, sealed, bytes.Equal) || time.Since(last) >= resealInterval {
			if err := r.Reseal(ctx); err == nil {
				sealed, last = keys, time.Now()
			} else {
				log.Debug("cannot maintain the key that encrypts secrets yet", "err", err)
			}
		}
		if !wait.For(ctx, keyCheckInterval) {
			r.finish(context.WithoutCancel(ctx), sealed, log)
			return
		}
	}
}

// finish reseals once more if the key file differs from the given keys. A key may just have been removed from the file,
// and the next process could not open the copies that need that key.
func (r *Resealer) finish(ctx context.Context, sealed [][]byte, log *slog.Logger) {
	r.Keys.Recheck()
	if keys, _ := r.currentKeys(); slices.EqualFunc(keys, sealed, bytes.Equal) { // Reseal reports the error.
		return
	}
	if err := r.Reseal(ctx); err != nil {
		log.Warn("the secrets of S3 users and destinations may still need the old cluster key; run foci doctor after the next start", "err", err)
	}
}

// Reseal seals every gateway key that this process can open with the current cluster keys. It writes
// nothing if the record is up to date.
func (r *Resealer) Reseal(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, resealTimeout)
	defer cancel()
	current, err := r.currentKeys()
	if err != nil {
		return err
	}
	record, version, err := readGatewayKeys(ctx, r.Session)
	if err != nil || version.IsZero() {
		return err
	}
	changed, opened := false, map[string]hpke.PrivateKey{}
	for _, k := range record.all() {
		pair := r.opened[string(k.Public)]
		if pair == nil {
			pair = auth.OpenGatewayKey(r.seen, k.sealed())
		}
		opened[string(k.Public)] = pair
		if pair == nil || slices.EqualFunc(k.Copies, current, func(c sealedCopy, key []byte) bool { return bytes.Equal(c.For, key) }) {
			continue
		}
		if *k, err = sealGateway(pair, current); err != nil {
			return err
		}
		changed = true
	}
	if r.opened = opened; !changed {
		return nil
	}
	_, err = gatewayTable(r.Session).Put(ctx, reserved.GatewayKey, record, version)
	return err
}

// currentKeys returns the public sealing keys of the node, and remembers their private keys.
func (r *Resealer) currentKeys() (public [][]byte, err error) {
	now := time.Now()
	var clusterKeys []auth.Key
	if r.Keys != nil {
		clusterKeys = r.Keys.All(now)
	}
	if r.public != nil && slices.Equal(clusterKeys, r.derivedFrom) {
		return r.public, nil
	}
	all, err := r.Keys.SealingKeys(now)
	for _, key := range all {
		text := key.PublicKey().Bytes()
		if !slices.ContainsFunc(r.seen, func(k hpke.PrivateKey) bool { return bytes.Equal(k.PublicKey().Bytes(), text) }) {
			r.seen = append(r.seen, key)
		}
		public = append(public, text)
	}
	r.public, r.derivedFrom = public, clusterKeys
	return public, err
}
