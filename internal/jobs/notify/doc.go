// Package notify sends bucket notifications.
package notify

import _ "github.com/nats-io/nats.go/jetstream"
