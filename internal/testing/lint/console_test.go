package lint

import "testing"

// TestCommandsAndConsoleStaySeparate uses imports that the order of packages alone would allow.
func TestCommandsAndConsoleStaySeparate(t *testing.T) {
	m := unpack(t, "clean.txtar", func(dir string) {
		write(t, dir, "internal/cli/contexts/a.go", "package contexts\n")
		write(t, dir, "internal/console/a.go", "package console\nimport _ \"example.com/clean/internal/cli/contexts\"\n")
		write(t, dir, "internal/cli/diagcmd/a.go", "package diagcmd\nimport _ \"example.com/clean/internal/console\"\n")
	})
	wantFindings(t, FolderOrder(m), []string{
		"internal/console: imports internal/cli/contexts, but folder internal/cli is not below",
		"internal/cli/diagcmd: imports internal/console, but commands may only start the console",
	})
}
