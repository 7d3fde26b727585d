package cryptrepo

import (
	"context"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/recoverykey"
	"github.com/foci-store/foci/internal/remote/recovery"
)

// Kind says whether a repository is encrypted. The empty kind means that this is not known.
type Kind string

// The kinds of repositories.
const (
	Plain     Kind = "plain"
	Encrypted Kind = "encrypted"
)

// ErrLocked is in the chain of the error for an encrypted repository that is opened with neither a key nor a cluster.
var ErrLocked = errors.New("the repository is encrypted")

// Access holds the means to open an encrypted repository. Each field may be nil, and Key takes precedence.
type Access struct {
	Key *recoverykey.Key
	// Client is an administrator's client of the cluster that owns the repository.
	Client *client.Client
}

// Repository is an open repository.
type Repository struct {
	repo.Store
	Kind Kind

	keyed *keyed           // keyed is nil in a plain repository.
	key   *recoverykey.Key // key is nil unless the repository was opened with a recovery key.
}

// IsEncrypted reports whether a raw store has any trace of an encrypted repository.
func IsEncrypted(ctx context.Context, raw repo.Store) (bool, error) {
	_, exists, err := readHeaders(ctx, raw)
	if exists || err != nil {
		return exists, err
	}
	sets, err := listSets(ctx, raw)
	return len(sets) > 0, err
}

// Open opens an existing repository. It refuses a plain repository if a.Key is set, because anybody who can write to
// the store could have replaced the encrypted repository with a plain one.
func Open(ctx context.Context, raw repo.Store, a Access) (*Repository, error) {
	switch isEncrypted, err := IsEncrypted(ctx, raw); {
	case err != nil:
		return nil, err
	case !isEncrypted && a.Key != nil:
		return nil, ErrNotEncrypted(raw.String())
	case !isEncrypted:
		return &Repository{Store: raw, Kind: Plain}, nil
	}
	headers, _, err := readHeaders(ctx, raw)
	if err != nil {
		return nil, err
	}
	s := &keyed{encrypted: encrypted{Store: raw}}
	switch {
	case a.Key != nil:
		err = s.unlockWithKey(ctx, headers, a.Key)
	case a.Client != nil:
		err = s.unlockWithCluster(ctx, headers, a.Client)
	default:
		err = &foci.Error{Kind: foci.Denied, Where: raw.String(), Err: ErrLocked, Fix: "give its recovery key with --recovery-key FILE"}
	}
	if past, ok := raw.(repo.Past); ok && err == nil {
		s.Store, err = repo.Authentic(ctx, past, s.authenticate)
	}
	if err != nil {
		return nil, err
	}
	return &Repository{Store: s, Kind: Encrypted, keyed: s, key: a.Key}, nil
}

// ErrNotEncrypted returns the error for a recovery key that was given for a plain backup.
func ErrNotEncrypted(location string) error {
	return &foci.Error{
		Kind: foci.Invalid, Where: location, Msg: "the backups are not encrypted, so the recovery key cannot verify that your cluster made them",
		Fix: "if you have made them without encryption, omit --recovery-key and unset FOCI_RECOVERY_KEY; otherwise somebody has replaced them",
	}
}

func (s *keyed) unlockWithKey(ctx context.Context, headers []*recoverykey.Header, k *recoverykey.Key) error {
	for _, h := range headers {
		if key := k.KeyOf(h); key != nil {
			s.header, s.key = h, key
			return nil
		}
	}
	// The repository is older than the recovery key, or has lost its header.
	bundles, err := unsealAll(ctx, s.Store, k)
	if err != nil {
		return err
	}
	for _, b := range bundles {
		if at := slices.IndexFunc(headers, func(h *recoverykey.Header) bool { return h.Matches(b.RepositoryKey) }); at >= 0 {
			s.header, s.key = headers[at], b.RepositoryKey
			return nil
		}
	}
	if len(bundles) > 0 {
		s.key = bundles[0].RepositoryKey
		return nil
	}
	return &foci.Error{
		Kind: foci.Denied, Where: s.String(), Msg: "the recovery key does not open this repository",
		Fix: "give the recovery key that the cluster had at its last backup into this repository; if you have already given that key, somebody has replaced the repository",
	}
}

func (s *keyed) unlockWithCluster(ctx context.Context, headers []*recoverykey.Header, cl *client.Client) error {
	if len(headers) == 0 {
		return &foci.Error{
			Kind: foci.Corrupt, Where: s.String(), Msg: "the repository is encrypted, and both copies of " + headerNames[0] + " are missing or damaged",
			Fix: "put the file back, or back up to a new location; --recovery-key FILE still opens the existing backups",
		}
	}
	if recovery.StateOf(cl) == recovery.None {
		return errForeign(s)
	}
	for _, h := range headers {
		r, err := recovery.Ask(ctx, cl, recoverykey.Request{Open: h})
		if err != nil {
			return err
		}
		if h.Matches(r.Key) {
			s.header, s.key, s.client = h, r.Key, cl
			return nil
		}
	}
	return errForeign(s)
}

func errForeign(s repo.Store) error {
	return &foci.Error{
		Kind: foci.Denied, Where: s.String(), Msg: "the repository is encrypted under a recovery key that this cluster has never had",
		Fix: "to read or restore it, give --recovery-key FILE; to add backups, choose another location, or run foci recovery-key create --from FILE on a node",
	}
}

// Create makes an empty location a repository of the wanted kind, which is [Encrypted] by default. The caller then writes the
// repository's marker.
func Create(ctx context.Context, raw repo.Store, cl *client.Client, want Kind) (*Repository, error) {
	switch isEncrypted, err := IsEncrypted(ctx, raw); {
	case err != nil:
		return nil, err
	case isEncrypted: // An earlier call was interrupted, or runs at the same time.
		return OpenForBackup(ctx, raw, cl, want)
	case want == Plain:
		return &Repository{Store: raw, Kind: Plain}, nil
	}
	r, err := recovery.Ask(ctx, cl, recoverykey.Request{Create: raw.String()})
	if err != nil {
		return nil, err
	}
	s := &keyed{encrypted{raw, r.Key}, r.Header, cl}
	return &Repository{Store: s, Kind: Encrypted, keyed: s}, putHeaders(ctx, raw, r.Header, headerNames[:])
}

// OpenForBackup opens an existing repository for a new backup, and fails unless the repository has the wanted kind.
//
// If the want argument is empty, a plain repository is accepted only if it already has a backup of this cluster. The
// store's operator could otherwise obtain the cluster's data by putting an empty plain repository at the location.
func OpenForBackup(ctx context.Context, raw repo.Store, cl *client.Client, want Kind) (*Repository, error) {
	isEncrypted, err := IsEncrypted(ctx, raw)
	switch {
	case err != nil:
	case isEncrypted && want == Plain:
		err = &foci.Error{Kind: foci.Invalid, Where: raw.String(), Msg: "the repository is encrypted, so it cannot hold a plain backup", Fix: "omit --plain, or choose another location"}
	case !isEncrypted && want == Encrypted:
		err = &foci.Error{
			Kind: foci.Conflict, Where: raw.String(), Msg: "the repository was encrypted, and a plain repository has taken its place",
			Fix: "find out who has changed the location, and put the repository back or choose another location",
		}
	case !isEncrypted && want == "":
		err = requireOwnBackup(ctx, raw, cl)
	}
	if err != nil {
		return nil, err
	}
	if !isEncrypted {
		return &Repository{Store: raw, Kind: Plain}, nil
	}
	r, err := Open(ctx, raw, Access{Client: cl})
	if err != nil {
		return nil, err
	}
	if r.Kind != Encrypted { // The store's response has changed since the first check.
		return nil, errForeign(raw)
	}
	return r, recovery.Require(cl) // The backup would otherwise fail only at its end.
}

func requireOwnBackup(ctx context.Context, raw repo.Store, cl *client.Client) error {
	all, err := repo.List(ctx, raw)
	l := peer.Of(cl).Layout()
	for _, b := range all {
		if b.Manifest != nil && slices.ContainsFunc(b.Manifest.Nodes, func(id foci.NodeID) bool { return l.Node(id) != nil }) {
			return nil
		}
	}
	if err != nil {
		return err
	}
	return &foci.Error{
		Kind: foci.Invalid, Where: raw.String(), Msg: "the repository is not encrypted, and has no backup of this cluster",
		Fix: "choose a new location for an encrypted repository, or give --plain to let the store's operator read the backups",
	}
}
