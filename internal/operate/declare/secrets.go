package declare

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/transport/auth"
)

// secretRef says where a secret is.
type secretRef struct {
	File string `yaml:"file,omitempty"`
	Env  string `yaml:"env,omitempty"`
	// KeepIfMissing keeps the stored secret if the file or the variable does not exist.
	KeepIfMissing bool `yaml:"keep_if_missing,omitempty"`
}

// printedRef returns the reference that stands for a stored secret in the printed state.
func (c *cluster) printedRef(stored bool, file string) *secretRef {
	if !c.printing || c.partial || !stored {
		return nil
	}
	return &secretRef{File: "secrets/" + file, KeepIfMissing: true}
}

var errNoSecret = errors.New("the secret is missing")

// resolve reads a secret. A relative path starts at dir.
func (p *Plan) resolve(r *secretRef, dir string) (string, error) {
	if (r.File == "") == (r.Env == "") {
		return "", invalid("want either file or env")
	}
	if r.Env != "" {
		text := strings.TrimSpace(p.options.Getenv(r.Env))
		if text == "" {
			return "", fmt.Errorf("%w: %w", errNoSecret, invalid("set the environment variable %s", foci.Clip(r.Env)))
		}
		return text, nil
	}
	path := r.File
	if !filepath.IsAbs(path) {
		path = filepath.Join(dir, path)
	}
	raw, err := files.ReadTextFile(files.OS(), path, 2*destination.MaxSecret)
	switch text := strings.TrimSpace(string(raw)); {
	case errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("%w: %w", errNoSecret, invalid("create the file %s", path))
	case err != nil:
		return "", invalid("cannot read %s: %v", path, err)
	case text == "":
		return "", invalid("the file %s is empty", path)
	default:
		return text, nil
	}
}

// secretSlot is a setting that holds a secret.
type secretSlot struct {
	*entry
	setting string
	// stamp distinguishes the stored secret from later secrets in this slot. It is zero if there is no secret.
	stamp time.Time
}

func (s secretSlot) key() string { return slotPrefix(s.id) + s.setting }

func slotPrefix(i id) string { return i.noun + "/" + i.name + "/" }

// newSecret returns the secret to store, or nil if the stored secret stays. The empty text removes the secret.
func (p *Plan) newSecret(ctx context.Context, s secretSlot, r *secretRef) (*string, error) {
	stored := !s.stamp.IsZero()
	switch {
	case !s.has(s.setting), r == nil && !stored:
		return nil, nil
	case r == nil:
		s.Differences = append(s.Differences, Difference{s.setting, "(stored secret)", none})
		s.risk("the setting %s is removed", s.setting)
		return new(""), nil
	}
	text, err := p.readSecret(s, r)
	if errors.Is(err, errNoSecret) && r.KeepIfMissing && stored {
		return nil, nil
	}
	if err != nil {
		return nil, s.fail(s.setting, err)
	}
	from := none
	if stored {
		if isStored, err := p.isStored(ctx, s, text); err != nil || isStored {
			return nil, err
		}
		from = "(stored secret)"
	}
	s.Differences = append(s.Differences, Difference{s.setting, from, "(declared secret)"})
	return &text, nil
}

// An administrator cannot read the secrets of users and providers. To recognize an unchanged secret, the cluster keeps
// an HMAC of each secret that a plan has stored. The HMAC's key is encrypted, so an attacker with a disk or a backup
// cannot test guesses of a secret. A node decrypts that key in the same way as the secret of a destination. The key has
// a name that no destination can have.
//
// Each HMAC has its own record, so the cost of a new secret does not grow with the number of secrets.
const (
	sumPrefix     = reserved.Declared + "secret-digest/"
	digestRecord  = "secret-digests"
	digestKeyName = ".apply"
)

// digestKey is the stored form of the HMAC's key.
type digestKey struct {
	Key sealing.Secret `json:"key"`
	// Sums holds the HMACs that releases before 0.9.0 have stored. A slot's own record takes precedence.
	Sums map[string][]byte `json:"sums,omitempty"`
}

// digests holds the record and its decrypted key.
type digests struct {
	stored  digestKey
	version foci.Version
	key     []byte
}

func (d *digests) sum(s secretSlot, text string) []byte {
	mac := hmac.New(sha256.New, d.key)
	fmt.Fprintf(mac, "%q %d %q", s.key(), s.stamp.UnixNano(), text)
	return mac.Sum(nil)
}

func digestTable(s *client.Session) table.Table[digestKey] {
	t := table.New[digestKey](s, reserved.Bucket, reserved.Declared)
	t.IgnoreDamage = true
	return t
}

func sumTable(s *client.Session) table.Table[[]byte] {
	t := table.New[[]byte](s, reserved.Bucket, sumPrefix)
	t.IgnoreDamage = true
	return t
}

// openDigests reads the key once. If the key is missing or lost, it starts with a new key, under which no stored digest
// matches.
func (p *Plan) openDigests(ctx context.Context) error {
	if p.digests.key != nil {
		return nil
	}
	stored, version, err := digestTable(p.session).Get(ctx, digestRecord)
	if err != nil {
		return err
	}
	if len(stored.Key.Sealed) > 0 {
		gateway, err := sealing.SealedKey(ctx, p.session, stored.Key)
		if err != nil {
			return err
		}
		q := &wire.OpenSecret{Destination: digestKeyName, Binding: digestRecord, GatewayKey: gateway[:min(len(gateway), wire.MaxGatewayCopies)], Sealed: stored.Key.Sealed}
		key, err := peer.Of(p.cl).OpenSecret(ctx, q)
		if kind := foci.KindOf(err); kind != foci.NotReady && kind != foci.Corrupt {
			p.digests = digests{stored, version, key}
			return err
		}
	}
	p.digests = digests{version: version, key: []byte(rand.Text())}
	return nil
}

// isStored reports whether a plan has stored the text as the slot's present secret.
func (p *Plan) isStored(ctx context.Context, s secretSlot, text string) (bool, error) {
	if p.options.Direct || p.options.SkipDigests {
		return false, nil
	}
	if err := p.openDigests(ctx); err != nil {
		return false, err
	}
	sum, version, err := sumTable(p.session).Get(ctx, s.key())
	if version.IsZero() {
		sum = p.digests.stored.Sums[s.key()]
	}
	return hmac.Equal(sum, p.digests.sum(s, text)), err
}

// rememberSecret records the digest of a secret that has just been stored.
func (p *Plan) rememberSecret(ctx context.Context, s secretSlot, text string) error {
	if p.options.Direct || p.options.SkipDigests {
		return nil
	}
	session := peer.With(p.session, peer.Options{Ordinary: s.isNew()}) // Storing a new resource's secret revokes nothing, so it is an ordinary write.
	if err := p.storeDigestKey(ctx, session); err != nil {
		return err
	}
	return sumTable(session).Update(ctx, s.key(), func(sum *[]byte, _ foci.Version) (table.Action, error) {
		*sum = p.digests.sum(s, text)
		return table.Put, nil
	})
}

// storeDigestKey stores the plan's key if that key is new. If another plan has stored a key meanwhile, the plan uses that key.
func (p *Plan) storeDigestKey(ctx context.Context, s *client.Session) error {
	for {
		if err := p.openDigests(ctx); err != nil || len(p.digests.stored.Key.Sealed) > 0 {
			return err
		}
		d := &p.digests
		sealed, err := sealing.Seal(ctx, p.session, auth.DestinationPurpose(digestKeyName, digestRecord), d.key)
		if err != nil {
			return err
		}
		switch _, err := digestTable(s).Put(ctx, digestRecord, digestKey{Key: sealed}, d.version); {
		case err == nil:
			d.stored.Key = sealed
		case foci.KindOf(err) == foci.PreconditionFailed:
			*d = digests{}
		default:
			return err
		}
	}
}

// forgetSecrets drops the digests of a resource that has been removed.
func (p *Plan) forgetSecrets(ctx context.Context, i id) error {
	return table.New[[]byte](p.session, reserved.Bucket, sumPrefix+slotPrefix(i)).Clear(ctx)
}
