package mirror

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/time/rate"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/remote/job"
)

// The ranges of a mirror's restrictions.
const (
	// MaxPrefix leaves room for the name of the probe in a key.
	MaxPrefix    = foci.MaxKeyLen - 64
	MinBandwidth = 64 << 10
)

// storedSpec is the stored form of a [Spec]. A mirror with a prefix or a bandwidth stores its ID in "restricted_id"
// instead of "id". That ID is the key of the mirror's ledger.
type storedSpec struct {
	Spec
	RestrictedID string `json:"restricted_id,omitempty"`
}

func (s *Spec) restricted() bool { return s.Prefix != "" || s.BytesPerSecond != 0 }

func (s *Spec) encode() (json.RawMessage, error) {
	stored := storedSpec{Spec: *s}
	if s.restricted() {
		stored.ID, stored.RestrictedID = "", s.ID
	}
	return json.Marshal(stored)
}

// covers reports whether a key belongs to the mirror.
func (s *Spec) covers(key string) bool { return strings.HasPrefix(key, s.Prefix) }

// CheckRestrictions fails if a mirror cannot have the prefix or the bandwidth of spec. It sends no request.
func (a Admin) CheckRestrictions(spec *Spec, fileSystem bool) error {
	switch {
	case !spec.restricted():
	case len(spec.Prefix) > MaxPrefix || !utf8.ValidString(spec.Prefix):
		return foci.Errorf(foci.Invalid, "prefix %q: want at most %d bytes of UTF-8", foci.Clip(spec.Prefix), MaxPrefix)
	case spec.Prefix != "" && fileSystem:
		return &foci.Error{Kind: foci.Invalid, Msg: "the mirror of a file system cannot have a prefix, because a snapshot needs all its objects", Field: "prefix", Fix: "leave out the prefix"}
	case spec.BytesPerSecond != 0 && spec.BytesPerSecond < MinBandwidth:
		return foci.Errorf(foci.Invalid, "a bandwidth of %v per second is too low: want at least %v, or 0 for no limit", display.Size(spec.BytesPerSecond), display.Size(MinBandwidth))
	}
	return nil
}

// CheckPrefixChange fails if an existing mirror cannot get the given prefix. It sends no request.
//
// After a restore, or after the bucket was created again, the destination can hold the only copies of lost writes. A failback
// and the check of [Admin.Resume] cover only the prefix that is set when they run. Once the mirror has started again, the
// remaining copies cannot be distinguished from outdated copies, so the prefix must not be widened.
func CheckPrefixChange(j *job.Job, prefix string) error {
	spec, err := SpecOf(j)
	if err != nil || strings.HasPrefix(prefix, spec.Prefix) || j.Start.Number <= 1 || j.Restored {
		return err
	}
	return &foci.Error{
		Kind: foci.Conflict, Where: "mirror " + j.Name,
		Msg: fmt.Sprintf("the bucket was restored or created again, so the mirror could destroy newer copies outside its prefix %q", foci.Clip(spec.Prefix)),
		Fix: "remove the mirror, and add it again with the new prefix and --adopt; the new mirror keeps those copies, and foci mirror failback fetches them",
	}
}

// requireSamePrefix fails if a mirror's prefix has changed since a command began to compare both sides.
func requireSamePrefix(began, present *job.Job) error {
	before, _ := SpecOf(began) // The comparison has validated the settings.
	if spec, err := SpecOf(present); err != nil || spec.Prefix != before.Prefix {
		return &foci.Error{Kind: foci.Conflict, Where: "mirror " + began.Name, Msg: "the mirror's prefix was changed while the command ran", Fix: "run the command again"}
	}
	return nil
}

// forgetOtherKeys drops the progress and permissions that were recorded for the former prefix, if the new prefix covers
// additional keys. A failback would otherwise treat those keys as deleted, and the mirror could overwrite their data.
func forgetOtherKeys(j *job.Job, spec *Spec, former string) {
	if !strings.HasPrefix(spec.Prefix, former) {
		j.Arrived, j.Failback.Complete, spec.Overwrite = time.Time{}, false, time.Time{}
	}
}

// bandwidth paces the content that a mirror exchanges with another Foci cluster. The nil bandwidth is unlimited.
type bandwidth struct{ limiter *rate.Limiter }

// maxPortion limits the bytes between two pauses.
const maxPortion = 64 << 10

func newBandwidth(bytesPerSecond int64) *bandwidth {
	if bytesPerSecond <= 0 {
		return nil
	}
	return &bandwidth{rate.NewLimiter(rate.Limit(bytesPerSecond), int(min(maxPortion, bytesPerSecond/10+1)))}
}

// pay waits until n more bytes fit the limit. It calls progress after each portion, so that a slow copy does not count as stuck.
func (b *bandwidth) pay(ctx context.Context, n int, progress func()) error {
	for b != nil && n > 0 {
		portion := min(n, b.limiter.Burst())
		if err := b.limiter.WaitN(ctx, portion); err != nil {
			return err
		}
		n -= portion
		progress()
	}
	return nil
}

// pacedActivity is the activity of a mirror whose copies wait for the bandwidth limit.
const pacedActivity = "copying within the bandwidth limit"
