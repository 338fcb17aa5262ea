package nodetest

import "slices"

// These are the rows of TestRoles for the list of keys.
func init() {
	apiRoles = append(apiRoles, roleRequest{"GET /keys", "/keys", "", operators, ""})
	apiRoles = append(apiRoles, roleRequest{"GET /seal", "/seal", "", operators, ""})
	apiRoles = append(apiRoles, roleRequest{"POST /seal/rotate", "/seal/rotate", "", operators, ""})
	pageRoles = slices.Insert(pageRoles, 0, roleRequest{"GET /ui/keys", "/ui/keys", "", operators, ""})
}
