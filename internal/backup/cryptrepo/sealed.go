package cryptrepo

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/cluster/recoverykey"
	"github.com/foci-store/foci/internal/remote/recovery"
)

const (
	keysDir   = "keys"
	ageSuffix = ".age"
)

// setName matches the names that Foci gives to sets of keys. A sync tool may add copies with names such as "NAME (1).age".
var setName = regexp.MustCompile(`^keys/[0-9a-f]+-[0-9a-f]{32}\.age$`)

// keyed is an encrypted store that keeps the sealed keys of each backup.
type keyed struct {
	encrypted
	header *recoverykey.Header // header is nil if the store has lost it.
	client *client.Client      // client is nil if the repository was opened with a recovery key.
}

func keysOf(backup string) string { return "backups/" + backup + ".keys" }

func setPrefix(sealed *recoverykey.Sealed) string {
	return fmt.Sprintf("%s/%x-", keysDir, sealed.Fingerprint)
}

// nameOf returns the name for a file with a set of keys. The name authenticates the content, because a backup run
// cannot decrypt the file to verify it.
func (s *keyed) nameOf(prefix string, content []byte) string {
	return fmt.Sprintf("%s%x%s", prefix, s.derive("foci sealed keys " + prefix + string(content))[:16], ageSuffix)
}

// listSets returns the names of the files with sets of keys. In a [repo.Past], it includes the deleted files.
func listSets(ctx context.Context, raw repo.Store) (names []string, err error) {
	if past, ok := raw.(repo.Past); ok {
		for _, f := range past.Files(keysDir) {
			if setName.MatchString(f.Name) {
				names = append(names, f.Name)
			}
		}
		return names, nil
	}
	sizes, err := repo.SizesIn(ctx, raw, keysDir)
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		if strings.HasSuffix(name, ageSuffix) {
			names = append(names, keysDir+"/"+name)
		}
	}
	return names, err
}

// inspectSet examines the files that claim to hold the same set of keys as a bundle.
func (s *keyed) inspectSet(ctx context.Context, sealed *recoverykey.Sealed) (hasIntact bool, damaged []string, err error) {
	names, err := listSets(ctx, s.Store)
	if err != nil {
		return false, nil, err
	}
	isOther := func(name string) bool {
		return !strings.HasPrefix(name, setPrefix(sealed)) || !setName.MatchString(name)
	}
	for _, name := range slices.DeleteFunc(names, isOther) {
		switch content, err := s.Store.Get(ctx, name, 0, recoverykey.MaxBundle); {
		case err != nil && !isUnusable(err):
			return false, nil, err
		case err == nil && name == s.nameOf(setPrefix(sealed), content):
			hasIntact = true
		default:
			damaged = append(damaged, name)
		}
	}
	return hasIntact, damaged, nil
}

// readSealed returns the sealed keys of a backup. If the store had to repair damage, readSealed returns both the keys
// and an error.
func (s *keyed) readSealed(ctx context.Context, backup string) (*recoverykey.Sealed, error) {
	text, err := s.encrypted.Get(ctx, keysOf(backup), 0, 2*recoverykey.MaxBundle)
	if err != nil && !repo.IsRepaired(err) {
		return nil, err
	}
	sealed := new(recoverykey.Sealed)
	if json.Unmarshal(text, sealed) != nil {
		return nil, foci.Errorf(foci.Corrupt, "the file is malformed")
	}
	return sealed, err
}

// seal asks a node for a sealed copy of its current keys.
func (s *keyed) seal(ctx context.Context) (*recoverykey.Sealed, error) {
	if s.client == nil {
		return nil, foci.Errorf(foci.Invalid, "only the cluster that owns %v can store keys in it", s)
	}
	r, err := recovery.Ask(ctx, s.client, recoverykey.Request{Open: s.header, Seal: true})
	if err == nil && r.Sealed == nil {
		err = errForeign(s)
	}
	if err != nil {
		return nil, err
	}
	return r.Sealed, nil
}

// storeKeys makes sure that the repository has everything that a recovery key needs to restore a backup. It does not
// overwrite the backup's stored keys if they are readable, because the caller may be repairing an old backup.
func (s *keyed) storeKeys(ctx context.Context, backup string) error {
	if err := s.repairHeader(ctx); err != nil {
		return err
	}
	sealed, flaw := s.readSealed(ctx, backup)
	if flaw != nil && !isUnusable(flaw) {
		return flaw
	}
	var err error
	if sealed == nil {
		if sealed, err = s.seal(ctx); err != nil {
			return err
		}
	}
	hasIntact, damaged, err := s.inspectSet(ctx, sealed)
	name := s.nameOf(setPrefix(sealed), sealed.Age)
	if err == nil && (!hasIntact || slices.Contains(damaged, name)) {
		err = s.Store.Put(ctx, name, sealed.Age)
	}
	for _, other := range damaged {
		if err == nil && other != name {
			err = repo.Tidy(ctx, s.Store, other)
		}
	}
	if err != nil || flaw == nil {
		return err
	}
	text, _ := json.Marshal(sealed) // The value has only bytes.
	return s.encrypted.Put(ctx, keysOf(backup), text)
}

// repairHeader replaces a lost or damaged copy of the header. It fails if both copies belong to another repository.
// That repository's key would not decrypt the files that this process writes.
func (s *keyed) repairHeader(ctx context.Context) error {
	if s.header == nil {
		return nil
	}
	stale, err := staleHeaders(ctx, s.Store, s.header)
	if err != nil {
		return err
	}
	if len(stale) == len(headerNames) {
		others, _, err := readHeaders(ctx, s.Store)
		if err != nil {
			return err
		}
		if len(others) > 0 {
			return &foci.Error{Kind: foci.Conflict, Where: s.String(), Msg: "another repository has replaced this one during the backup", Fix: "give each cluster its own location"}
		}
	}
	return putHeaders(ctx, s.Store, s.header, stale)
}

// checkKeys fails with Corrupt if one of the files of [keyed.storeKeys] is missing or damaged.
func (s *keyed) checkKeys(ctx context.Context, backup string) error {
	damage := func(name string) error {
		return foci.Errorf(foci.Corrupt, "%s, which belongs to the backup's keys, is missing or was changed", name)
	}
	if s.header == nil {
		return damage(headerNames[0])
	}
	stale, err := staleHeaders(ctx, s.Store, s.header)
	if err != nil {
		return err
	}
	if len(stale) > 0 {
		return damage(stale[0])
	}
	sealed, err := s.readSealed(ctx, backup)
	if isUnusable(err) {
		return damage(keysOf(backup))
	}
	if err != nil {
		return err
	}
	switch hasIntact, damaged, err := s.inspectSet(ctx, sealed); {
	case err != nil:
		return err
	case len(damaged) > 0:
		return damage(damaged[0])
	case !hasIntact:
		return damage(setPrefix(sealed) + "*" + ageSuffix)
	}
	return nil
}

// Put stores a backup's keys before its manifest, so no complete backup lacks them. The nodes seal the keys at the end
// of the backup, because a rotation during the backup changes the master key that the manifest names.
func (s *keyed) Put(ctx context.Context, name string, data []byte) error {
	if backup := repo.CopyOf(name); backup != "" {
		if err := s.storeKeys(ctx, backup); err != nil {
			return err
		}
	}
	return s.encrypted.Put(ctx, name, data)
}

// Get reports damage to a backup's keys as damage to the manifest's second copy. A verification then reports and
// repairs the damage.
func (s *keyed) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	data, err := s.encrypted.Get(ctx, name, offset, length)
	if backup := repo.CopyOf(name); backup != "" && err == nil {
		if err = s.checkKeys(ctx, backup); repo.IsDamage(err) {
			err = &repo.Flaws{Err: err}
		}
	}
	return data, err
}

func (s *keyed) Delete(ctx context.Context, name string) error {
	if err := s.Store.Delete(ctx, name); err != nil {
		return err
	}
	if backup := repo.CopyOf(name); backup != "" {
		return s.Store.Delete(ctx, keysOf(backup))
	}
	return nil
}
