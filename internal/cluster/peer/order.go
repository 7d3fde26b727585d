package peer

import (
	"context"

	"github.com/foci-store/foci/internal/protocol/version"
)

type orderKey struct{}

// WithOrder returns a context that applies an order to a client's synchronous put or remove of one record. Only the
// sessions of a file system honor the order. It is not a public option, because a wrong order can lose data.
func WithOrder(ctx context.Context, o version.Order) context.Context {
	if o == (version.Order{}) {
		return ctx
	}
	return context.WithValue(ctx, orderKey{}, o)
}

// OrderOf returns the order that [WithOrder] has set, or the zero value.
func OrderOf(ctx context.Context) version.Order {
	o, _ := ctx.Value(orderKey{}).(version.Order)
	return o
}
