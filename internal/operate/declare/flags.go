package declare

import (
	"regexp"
	"strings"
)

var (
	// commandWithFlag matches a remedy that is a command line with flags.
	commandWithFlag = regexp.MustCompile(` \([^()]*\bfoci [a-z][^()]* --[a-z][^()]*\)|; [^;:()]*\bfoci [a-z][^;:()]* --[a-z][^;:()]*`)
	// flagName matches a flag, and the placeholder of its value.
	flagName = regexp.MustCompile(`[ (]--[a-z][a-z-]*( [A-Z]{2,}\b)?`)
)

// WithoutFlags adapts a command-line message for use in the API or in a form. It drops each remedy that suggests a
// command with flags. It replaces each remaining flag with the result of the rename function, which gets the flag's
// name without the leading hyphens.
func WithoutFlags(message string, rename func(flag string) string) string {
	return flagName.ReplaceAllStringFunc(commandWithFlag.ReplaceAllString(message, ""), func(match string) string {
		name, _, _ := strings.Cut(match[len(" --"):], " ")
		return match[:1] + rename(name)
	})
}
