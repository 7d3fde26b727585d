package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/foci-store/foci"
)

// Row is one result of [Mesh].
type Row struct {
	What  string  `json:"what"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
	// Limit is the baseline for Value: either a measurement from the same run or a fixed target.
	Limit   float64 `json:"limit"`
	Of      string  `json:"limit_of"`
	Wanted  string  `json:"wanted"`
	Reached bool    `json:"reached"`
}

// Mesh measures links between two meshes in this process over loopback. It covers small requests,
// large bodies, pings during bulk traffic, and the loss of a connection under load. Each measurement
// runs for about d.
func Mesh(ctx context.Context, d time.Duration) ([]Row, error) {
	var rows []Row
	for _, part := range []func(context.Context, time.Duration) ([]Row, error){
		meshRequests, meshBulk, meshIsolation, meshReset,
	} {
		more, err := part(ctx, d)
		if err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	return rows, nil
}

// atLeastRow returns a row whose target is value >= minRatio*limit.
func atLeastRow(what string, value, limit float64, unit, baselineName string, minRatio float64) Row {
	return Row{
		What: what, Value: value, Unit: unit, Limit: limit, Of: baselineName,
		Wanted: fmt.Sprintf(">=%.2gx", minRatio), Reached: value >= minRatio*limit,
	}
}

// atMostRow returns a row whose target is value <= maxRatio*limit.
func atMostRow(what string, value, limit float64, unit, baselineName string, maxRatio float64) Row {
	return Row{
		What: what, Value: value, Unit: unit, Limit: limit, Of: baselineName,
		Wanted: fmt.Sprintf("<=%.3gx", maxRatio), Reached: value <= maxRatio*limit,
	}
}

// measureError wraps the error of a failed measurement.
func measureError(what string, err error) error {
	return foci.Errorf(foci.Internal, "measuring %s: %w", what, err)
}
