package cryptrepo

import "context"

// LastingPrefixes returns the prefixes of the names of the files that an encrypted repository keeps forever.
func LastingPrefixes() []string { return []string{HeaderPrefix + ".", keysDir + "/"} }

// KeyFiles returns the names of the files with which a recovery key opens a backup. A plain repository has none.
func (r *Repository) KeyFiles(ctx context.Context, backup string) ([]string, error) {
	if r.keyed == nil {
		return nil, nil
	}
	sets, err := listSets(ctx, r.keyed.Store)
	return append(append(sets, headerNames[:]...), keysOf(backup)), err
}
