package container

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
)

// diskRange matches a range such as {1...4}. It also matches the form with two dots, which only some shells expand.
var diskRange = regexp.MustCompile(`\{([0-9a-z]*)(\.\.\.?)([0-9a-z]*)\}`)

// expandDisks replaces each path that has ranges, such as /disk{1...4}, with the paths that it stands for. It does not
// expand a path that is the name of an existing directory.
func expandDisks(patterns []string) (disks []string, err error) {
	for _, pattern := range patterns {
		paths := []string{pattern}
		if !exists(pattern) {
			if paths, err = expandRanges(pattern); err != nil {
				return nil, foci.Errorf(foci.KindOf(err), "the disk %q: %w", foci.Clip(pattern), err)
			}
		}
		if disks = append(disks, paths...); len(disks) > maxDisks {
			return nil, errTooManyDisks
		}
	}
	return disks, nil
}

var errTooManyDisks = foci.Errorf(foci.TooLarge, "more than %d disks are named", maxDisks)

// expandRanges returns every combination of a pattern's ranges.
func expandRanges(pattern string) ([]string, error) {
	paths, done := []string{""}, 0
	for _, at := range diskRange.FindAllStringSubmatchIndex(pattern, maxDisks) {
		if pattern[at[4]:at[5]] == ".." {
			return nil, foci.Errorf(foci.Invalid, "a range needs three dots, as in /disk{1...4}")
		}
		numbers, err := numbersBetween(pattern[at[2]:at[3]], pattern[at[6]:at[7]])
		if err != nil {
			return nil, err
		}
		if len(paths)*len(numbers) > maxDisks {
			return nil, errTooManyDisks
		}
		var longer []string
		for _, path := range paths {
			for _, number := range numbers {
				longer = append(longer, path+pattern[done:at[0]]+number)
			}
		}
		paths, done = longer, at[1]
	}
	if diskRange.MatchString(pattern[done:]) {
		return nil, foci.Errorf(foci.TooLarge, "the path has more than %d ranges", maxDisks)
	}
	for i := range paths {
		paths[i] += pattern[done:]
	}
	return paths, nil
}

// numbersBetween lists a range. The bounds are hexadecimal if either has a letter. A leading zero makes all numbers as wide
// as the bound that has the zero.
func numbersBetween(first, last string) (numbers []string, _ error) {
	base, verb, width := 10, "%0*d", 0
	if strings.ContainsAny(first+last, "abcdef") {
		base, verb = 16, "%0*x"
	}
	from, fromErr := strconv.ParseUint(first, base, 32)
	to, toErr := strconv.ParseUint(last, base, 32)
	switch {
	case fromErr != nil || toErr != nil || from > to:
		return nil, foci.Errorf(foci.Invalid, "want a range of rising decimal or hexadecimal numbers, such as {1...4}, {01...12} or {a...d}")
	case to-from >= maxDisks:
		return nil, errTooManyDisks
	}
	for _, bound := range []string{first, last} {
		if len(bound) > 1 && bound[0] == '0' {
			width = max(width, len(bound))
		}
	}
	for n := from; n <= to; n++ {
		numbers = append(numbers, fmt.Sprintf(verb, width, n))
	}
	return numbers, nil
}
