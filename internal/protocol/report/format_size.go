package report

import (
	"fmt"
	"strconv"
)

var sizeUnits = []struct {
	name  string
	bytes int64
}{
	{"TiB", 1 << 40},
	{"GiB", 1 << 30},
	{"MiB", 1 << 20},
	{"KiB", 1 << 10},
	{"B", 1},
}

// FormatSize formats a number of bytes in the largest unit that fits. An exact multiple of that unit has no
// decimals; other values below 100 have one. Below 10000TiB the result has at most 7 characters,
// which table layouts rely on.
func FormatSize(b int64) string {
	for _, u := range sizeUnits {
		if v := b; v >= u.bytes && u.bytes > 1 {
			if v%u.bytes == 0 {
				return fmt.Sprintf("%d%s", v/u.bytes, u.name)
			}
			n, decimals := float64(v)/float64(u.bytes), 1
			if n >= 99.95 {
				decimals = 0
			}
			return strconv.FormatFloat(n, 'f', decimals, 64) + u.name
		}
	}
	return strconv.FormatInt(b, 10) + "B"
}
