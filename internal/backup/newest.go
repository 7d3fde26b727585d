package backup

import (
	"context"
	"slices"

	"github.com/foci-store/foci/internal/backup/repo"
)

// NewestOfCluster finds the cluster that made the given backup, and returns the ID of that cluster's newest complete
// backup. The newest backup holds the cluster's last known keys.
func NewestOfCluster(ctx context.Context, s repo.Store, id string) (string, error) {
	all, err := repo.List(ctx, s)
	if err != nil {
		return "", err
	}
	all = slices.DeleteFunc(all, func(b repo.Backup) bool { return !b.Complete })
	for _, series := range byCluster(all) {
		if slices.ContainsFunc(series, func(m *repo.Manifest) bool { return m.ID == id }) {
			return series[len(series)-1].ID, nil
		}
	}
	return id, nil
}
