package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/remote/s3store"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// run is the state that all buckets of an import share.
type run struct {
	*Options
	source     *source
	session    *client.Session
	catalog    *catalog.Catalog
	masterKeys []string
	// probeMinIO returns the result of one call of [s3store.Store.IsMinIO].
	probeMinIO func() (bool, error)
	// hasIdentities reports whether the run has imported the users of the source.
	hasIdentities bool
	// account is nil until the run has tried to read the settings of an AWS account.
	account *awsAccount

	stop    context.CancelCauseFunc
	outages atomic.Int64 // outages counts the consecutive failures that were not specific to one key.

	reporting wait.Mutex
}

// Run imports buckets, and the identities of a whole MinIO, with a session that has administrator rights. It reports the keys and the buckets that it
// cannot import as findings of the kind [Failed], and continues. It returns an error only if the run ended early.
func Run(ctx context.Context, store *s3store.Store, s *client.Session, o *Options) error {
	if err := s.Client().CheckEncryption(ctx, o.Encryption); err != nil {
		return err
	}
	from := &source{store: store, name: store.Name()}
	r := &run{Options: o, source: from, session: s, catalog: catalog.New(s, time.Now)}
	ctx, r.stop = context.WithCancelCause(ctx)
	defer r.stop(nil)
	r.probeMinIO = sync.OnceValues(func() (bool, error) { return store.IsMinIO(ctx) })
	var err error
	if r.masterKeys, err = bucketlayout.EncryptionKeys(ctx, s.Client()); err != nil {
		return err
	}
	if !o.DryRun {
		if err := r.removeUnusedLedgers(ctx); err != nil {
			return err
		}
	}
	names := []string{o.Bucket}
	if o.Bucket == "" {
		if names, err = from.buckets(ctx); err != nil {
			return fmt.Errorf("cannot list the buckets of %s, so name one bucket to import: %w", from.name, err)
		}
		r.copyIdentities(ctx, names)
	}
	for _, name := range names {
		b := &bucket{run: r, from: name, to: cmp.Or(o.Into, name), owners: map[string]owner{}}
		err := b.copyAll(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			b.report(Finding{Kind: Failed, Message: err.Error()})
		}
	}
	return context.Cause(ctx)
}

// report counts a finding and passes it on.
func (r *run) report(f Finding) {
	r.Progress.count(&f)
	r.reporting.Lock()
	defer r.reporting.Unlock()
	r.Report(f)
}

// masterKey returns the encryption for content that the source encrypts under a KMS key, or under its own key if
// kmsKey is empty. The result is zero if the cluster has neither a master key of that name nor a default key.
func (r *run) masterKey(kmsKey string) client.Encryption {
	for _, name := range [...]string{iam.MasterKeyName(kmsKey), client.DefaultKey} {
		if slices.Contains(r.masterKeys, name) {
			return client.Encryption{Key: name}
		}
	}
	return client.Encryption{}
}

var errNoMasterKey = errors.New("the source encrypts the content, but the cluster has no default master key; configure one, choose a key with --encrypt, or use --allow-plaintext")

// maxOutages is the number of consecutive failures after which a run stops, instead of waiting for a timeout on
// each remaining key.
const maxOutages = 32

// noteResult stops the run if one of the stores seems to be down or full.
func (r *run) noteResult(err error) {
	switch {
	case err == nil:
		r.outages.Store(0)
	case isOutage(err) && r.outages.Add(1) == maxOutages:
		r.stop(fmt.Errorf("the import stopped after %d failures in a row; fix the cause and run the command again to resume: %w", maxOutages, err))
	}
}

func isOutage(err error) bool {
	if errors.Is(err, foci.ErrQuotaExceeded) || s3store.Code(err) != "" && s3store.Classify(err) == s3store.Down {
		return true
	}
	return foci.IsTemporary(err) || foci.KindOf(err) == foci.ReadOnly
}
