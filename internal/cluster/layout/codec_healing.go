package layout

import "github.com/foci-store/foci"

type (
	maintenanceList []Maintenance
	vacancyList     []Vacancy
)

func (l *maintenanceList) UnmarshalJSON(b []byte) error {
	return decodeList(b, (*[]Maintenance)(l), foci.MaxNodes+1, "maintenance entries")
}

// UnmarshalJSON requires each entry to have its IDs, so that a short input cannot decode to a much larger value in memory.
func (l *vacancyList) UnmarshalJSON(b []byte) error {
	return decodeInto(b, (*[]Vacancy)(l), foci.MaxBackends, "vacancies", func(v Vacancy) (Vacancy, error) {
		if v.ID.IsZero() || v.Node.IsZero() {
			return v, foci.Errorf(foci.Invalid, "a vacancy lacks id or node")
		}
		return v, nil
	})
}
