package s3xml

import (
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// ClusterOwner is the owner of all buckets and objects.
var ClusterOwner = Owner{ID: iam.OwnerID, DisplayName: iam.OwnerID}
