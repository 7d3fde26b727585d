package buckets

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Foci has no lifecycle transitions. It reports the default minimum object size for transitions, and accepts no other
// value.
const (
	transitionSizeHeader  = "X-Amz-Transition-Default-Minimum-Object-Size"
	defaultTransitionSize = "all_storage_classes_128K"
)

// GetLifecycle handles GetBucketLifecycleConfiguration.
func (h Settings) GetLifecycle() error {
	return h.withTransitionSize(GetSetting(catalog.Lifecycle))
}

// PutLifecycle handles PutBucketLifecycleConfiguration.
func (h Settings) PutLifecycle() error {
	if size := h.Req.HTTP.Header.Get(transitionSizeHeader); size != "" && size != defaultTransitionSize {
		return s3err.NotImplemented("the minimum transition size " + foci.Clip(size))
	}
	return h.withTransitionSize(PutSetting(catalog.Lifecycle))
}

// withTransitionSize runs a handler, and reports the minimum size for transitions if the handler succeeds.
func (h Settings) withTransitionSize(run func(Settings) error) error {
	h.Req.W.Header().Set(transitionSizeHeader, defaultTransitionSize)
	err := run(h)
	if err != nil {
		h.Req.W.Header().Del(transitionSizeHeader)
	}
	return err
}
