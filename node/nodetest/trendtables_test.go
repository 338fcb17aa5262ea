package nodetest

import "slices"

// These are the rows for days and activity in the tests that cover every route and every bucket.
func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /usage/days", "/usage/days?name=team/app", "", pullers, ""},
		{"GET /usage/largest", "/usage/largest", "", everybody, ""},
		{"GET /usage/forecast", "/usage/forecast", "", operators, ""},
		{"GET /activity", "/activity", "", everybody, ""},
		{"GET /activity", "/activity?repository=team/app", "", pullers, ""},
	}...)
	pageRoles = slices.Concat([]roleRequest{ // The logout must stay the last row.
		{"GET /ui/activity", "/ui/activity", "", everybody, ""},
		{"GET /ui/activity", "/ui/activity?repository=team/app", "", pullers, ""},
		{"GET /ui/activity.csv", "/ui/activity.csv?repository=team/app", "", pullers, ""},
		{"POST /ui/activity", "/ui/activity", "repository=team/app&step=none,{none},", pushers, ""},
	}, pageRoles)
	isolationRows = append(isolationRows,
		"GET /usage/days", "GET /usage/days?name=team/**", "GET /usage/largest?name=team/**", "GET /activity?project=team", "GET /activity?account=robot:team%2Bci",
		"GET /ui/activity?project=team",
	)
}
