package node

// configuredDirs returns the backend directories in the node's configuration.
func (ls *layoutService) configuredDirs() (dirs []string) {
	for _, b := range ls.cfg.Backends {
		dirs = append(dirs, b.Dir)
	}
	return dirs
}
