package s3repo

import (
	"cmp"
	"context"
	"encoding/xml"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/remote/s3store"
)

// Lock is the retention of a file's version. The zero value is no lock.
type Lock struct {
	Mode  minio.RetentionMode
	Until time.Time
}

// IsAtLeast reports whether a lock is as long and as strict as another lock.
func (l Lock) IsAtLeast(other Lock) bool {
	return !l.Until.Before(other.Until) && (l.Mode == other.Mode || l.Mode == minio.Compliance)
}

// Meet returns the protection that a backup has if its files have the locks l and other.
func (l Lock) Meet(other Lock) Lock {
	if other.Until.Before(l.Until) {
		l.Until = other.Until
	}
	if l.Mode != other.Mode {
		l.Mode = minio.Governance
	}
	return l
}

// Locker extends the locks of files to the bucket's default retention. It is safe for concurrent use.
//
// An extended lock runs a quarter longer than the default, so that the following backups need not extend it again. All dates
// derive from the store's clock, because nobody can undo a compliance lock that a wrong clock has set too far ahead.
type Locker struct {
	// Needed is the bucket's default retention, counted from the creation of the Locker.
	Needed Lock

	store *Store
	now   time.Time
	// refused holds the store's errors by the kind of [extension], so that only a few files try a request that must fail.
	refused sync.Map
}

// extension is one way to extend a lock.
type extension struct {
	from, to minio.RetentionMode
	isLonger bool // isLonger adds a quarter to the default.
	bypasses bool // bypasses asks for the right to bypass governance, which some stores require for a change to compliance.
}

// NewLocker reads the bucket's default retention. It returns nil if the bucket has none.
func (s *Store) NewLocker(ctx context.Context) (*Locker, error) {
	var date string
	var config struct {
		Mode  minio.RetentionMode `xml:"Rule>DefaultRetention>Mode"`
		Days  int                 `xml:"Rule>DefaultRetention>Days"`
		Years int                 `xml:"Rule>DefaultRetention>Years"`
	}
	err := s.retry(ctx, func() error {
		res, err := s.S3.Fetch(ctx, http.MethodGet, s.Bucket, "", url.Values{"object-lock": {""}}, nil)
		if err != nil {
			return err
		}
		defer func() { _ = res.Body.Close() }() // The body was only read.
		date = res.Header.Get("Date")
		return xml.NewDecoder(res.Body).Decode(&config)
	})
	switch class := s3store.Classify(err); {
	case class == s3store.NotFound || s3store.IsUnsupported(err):
		return nil, nil
	case class == s3store.Refused:
		return nil, s.explainHiddenDefault(ctx, err)
	case err != nil || !config.Mode.IsValid() || config.Days+config.Years <= 0:
		return nil, err
	}
	now, err := http.ParseTime(date)
	if err != nil {
		return nil, foci.Errorf(foci.Invalid, "the store's responses have no valid Date header, so the store's clock is unknown")
	}
	return &Locker{Needed: Lock{config.Mode, now.AddDate(config.Years, 0, config.Days)}, store: s, now: now}, nil
}

// explainHiddenDefault returns the error for a store that refuses to show the bucket's object lock. It returns nil for a
// bucket without versioning, which cannot have locks.
func (s *Store) explainHiddenDefault(ctx context.Context, refusal error) error {
	if version, _, err := s.readLock(ctx, repo.MarkerName); err == nil && !isVersionID(version) {
		return nil
	}
	return &foci.Error{
		Kind: foci.Denied, Msg: "the key pair may not read the bucket's default retention", Err: foci.Errorf(foci.Denied, "%s", s3store.Code(refusal)),
		Fix: "allow s3:GetBucketObjectLockConfiguration",
	}
}

// readLock returns the ID and the lock of a file's current version. A store hides the lock from a key pair that may not read it.
func (s *Store) readLock(ctx context.Context, name string) (version string, l Lock, err error) {
	err = s.retry(ctx, func() error {
		res, err := s.S3.Fetch(ctx, http.MethodHead, s.Bucket, s.Prefix+name, nil, nil)
		if err != nil {
			return err
		}
		version, l.Mode = res.Header.Get("X-Amz-Version-Id"), minio.RetentionMode(res.Header.Get("X-Amz-Object-Lock-Mode"))
		l.Until, _ = time.Parse(time.RFC3339, res.Header.Get("X-Amz-Object-Lock-Retain-Until-Date")) // No date means no lock.
		return res.Body.Close()
	})
	return version, l, err
}

// Extend locks a file at least until l.Needed.Until, and returns the file's lock. It never shortens a lock, and keeps a
// compliance lock in that mode. It keeps a governance lock in that mode only if the store refuses the change.
//
// Extend fails with NotFound if the file does not exist. It fails with Denied, and returns the present lock, if the
// store refuses the extension.
func (l *Locker) Extend(ctx context.Context, name string) (Lock, error) {
	version, has, err := l.store.readLock(ctx, name)
	if err != nil {
		return Lock{}, err
	}
	if !has.Until.After(l.now) {
		has = Lock{}
	}
	// A lock that is nearly due is extended too. Otherwise some lock would be due at every backup, and each backup would
	// have to read all locks.
	slack := l.Needed.Until.Sub(l.now) / 4
	if has.IsAtLeast(Lock{l.Needed.Mode, l.Needed.Until.Add(slack / 2)}) {
		return has, nil
	}
	var refusal error
	for _, e := range l.extensionsOf(has.Mode) {
		want := Lock{e.to, l.Needed.Until}
		if e.isLonger {
			want.Until = want.Until.Add(slack).Truncate(time.Second)
		}
		if has.Until.After(want.Until) {
			want.Until = has.Until
		}
		if has.IsAtLeast(want) {
			return has, nil
		}
		if known, isRefused := l.refused.Load(e); isRefused {
			refusal = known.(error)
			continue
		}
		err := l.store.retry(ctx, func() error {
			o := minio.PutObjectRetentionOptions{VersionID: version, Mode: &want.Mode, RetainUntilDate: &want.Until, GovernanceBypass: e.bypasses}
			return l.store.S3.Explain(l.store.S3.Client.PutObjectRetention(ctx, l.store.Bucket, l.store.Prefix+name, o), "lock", l.store.Bucket, l.store.Prefix+name)
		})
		if class := s3store.Classify(err); class != s3store.Refused && class != s3store.Unsupported {
			return want, err
		}
		// The store also refuses the request if another backup has just extended the lock further.
		if _, now, failed := l.store.readLock(ctx, name); failed == nil && now.IsAtLeast(want) {
			return now, nil
		}
		refusal = err
		l.refused.Store(e, err)
	}
	return has, &foci.Error{
		Kind: foci.Denied, Msg: "the key pair may not extend locks", Err: foci.Errorf(foci.Denied, "%s", s3store.Code(refusal)),
		Fix: "allow s3:GetObjectRetention and s3:PutObjectRetention",
	}
}

// extensionsOf returns the ways to extend a lock in the given mode, which may be empty. The best way comes first.
func (l *Locker) extensionsOf(from minio.RetentionMode) (all []extension) {
	add := func(to minio.RetentionMode, bypasses bool) {
		all = append(all, extension{from, to, true, bypasses}, extension{from, to, false, bypasses})
	}
	if from == minio.Governance && l.Needed.Mode == minio.Compliance {
		add(minio.Compliance, false)
		add(minio.Compliance, true)
	}
	add(cmp.Or(from, l.Needed.Mode), false)
	return all
}
