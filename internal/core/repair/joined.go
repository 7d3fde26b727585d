package repair

// Joined merges concurrent requests for the same read repair into a single run, like singleflight. Concurrent
// confirmations of an object would outbid each other, and every resend of a waiting reader would add another
// confirmation.
//
// A request may join a run that began earlier, because the reader always queries the replicas again after the response.
// The zero value is ready to use. Joined is not safe for concurrent use.
type Joined[K comparable] struct{ waiting map[K][]func(error) }

// Join adds a request. It reports whether the caller must start the run.
func (j *Joined[K]) Join(key K, done func(error)) (isFirst bool) {
	if j.waiting == nil {
		j.waiting = map[K][]func(error){}
	}
	j.waiting[key] = append(j.waiting[key], done)
	return len(j.waiting[key]) == 1
}

// End ends a run, and returns the callbacks of its requests.
func (j *Joined[K]) End(key K) []func(error) {
	all := j.waiting[key]
	delete(j.waiting, key)
	return all
}
