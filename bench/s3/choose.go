package main

import (
	"fmt"
	"slices"
	"strings"
)

// selection is the value of a flag that lists names, separated by commas. An empty selection includes every name.
type selection string

func (s selection) includes(names ...string) bool {
	chosen := strings.Split(string(s), ",")
	return s == "" || slices.ContainsFunc(names, func(name string) bool { return slices.Contains(chosen, name) })
}

// validate returns an error if the selection has a name that is not known.
func (s selection) validate(flag string, known []string) error {
	if s == "" {
		return nil
	}
	for name := range strings.SplitSeq(string(s), ",") {
		if !slices.Contains(known, name) {
			return fmt.Errorf("%s has the unknown name %q: use %s", flag, name, strings.Join(known, ", "))
		}
	}
	return nil
}

// loadName returns the name of a load in the flag -rows, such as get-1k or put-4m.
func loadName(op string, size int) string {
	if size >= 1<<20 {
		return fmt.Sprintf("%s-%dm", op, size>>20)
	}
	return fmt.Sprintf("%s-%dk", op, size>>10)
}

// chooseSystems returns the columns of a table. In the argument all, an empty binary identifies a Foci system. With
// -baseline, each Foci system is followed by a second column that uses the baseline binary. Other systems are skipped
// if they are not installed.
func (o options) chooseSystems(all []system, foci string) (chosen []system, _ error) {
	var known []string
	for _, y := range all {
		known = append(known, strings.ToLower(y.name))
	}
	if err := o.systems.validate("-systems", known); err != nil {
		return nil, err
	}
	for i, y := range all {
		switch {
		case !o.systems.includes(known[i]):
		case y.binary != "":
			chosen = append(chosen, installed([]system{y})...)
		case o.baseline != "":
			chosen = append(chosen, system{y.name, foci, y.start}, system{y.name + " baseline", o.baseline, y.start})
		default:
			chosen = append(chosen, system{y.name, foci, y.start})
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("none of the systems %s is installed: add their binaries to PATH", o.systems)
	}
	return chosen, nil
}
