package layout

import "github.com/foci-store/foci"

type fileBucket struct {
	Groups    groupList     `json:"groups"`
	Retention *Retention    `json:"retention"`
	Since     foci.Epoch    `json:"since"`
	Removed   bool          `json:"removed"`
	Creating  *fileCreating `json:"creating"`
}

type fileCreating struct {
	Epoch     foci.Epoch `json:"epoch"`
	Groups    groupList  `json:"groups"`
	Retention *Retention `json:"retention"`
}

func (f *fileBucket) bucket() Bucket {
	b := Bucket{Groups: f.Groups, Retention: f.Retention, Since: f.Since, Removed: f.Removed}
	if c := f.Creating; c != nil {
		b.Creating = &Creating{Epoch: c.Epoch, Groups: c.Groups, Retention: c.Retention}
	}
	return b
}
