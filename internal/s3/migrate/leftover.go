// Package migrate forwards to packages versions and restoring.
package migrate

import (
	"github.com/foci-store/foci/internal/migrate/versions"
	"github.com/foci-store/foci/internal/s3/restoring"
)

// Migrator is [versions.Migrator].
type Migrator = versions.Migrator

// RefuseRestore is [restoring.Refuse].
var RefuseRestore = restoring.Refuse
