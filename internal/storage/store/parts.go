package store

// connectParts gives each part its dependencies. Open calls it before any goroutine starts.
func (b *Backend) connectParts() {
	b.promises.opts = &b.opts
}

// Promises returns the backend's compare-and-set promises.
func (b *Backend) Promises() *PromiseStore { return &b.promises }
