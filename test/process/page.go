package process

import "strings"

// CodeBlocks returns the code blocks of one language in a Markdown page, so that a test can run the page's commands.
func CodeBlocks(page, language string) []string {
	blocks := strings.Split(page, "```"+language+"\n")[1:]
	for i, block := range blocks {
		blocks[i], _, _ = strings.Cut(block, "```")
	}
	return blocks
}
