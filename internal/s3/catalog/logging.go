package catalog

import (
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// Logging is the setting of a bucket's access logs. Package accesslog parses and caches it.
var Logging = &Document{Prefix: reserved.Logging, bound: true}
