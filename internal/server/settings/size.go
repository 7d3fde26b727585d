package settings

import "github.com/foci-store/foci/internal/base/display"

// Size is a number of bytes, written as 512, 4KiB, 1.5MiB or 1GiB. Both flags and settings use it.
type Size = display.Size
