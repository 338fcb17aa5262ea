package nodetest

// TestRoles covers every route, and fails for one that it does not know. These are the rows for freezes, backups and the day's traffic.
func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /freeze", "/freeze", "", operators, ""},
		{"PUT /freeze", "/freeze", `{"reason": ""}`, operators, ""},
		{"DELETE /freeze", "/freeze", "", operators, ""},
		{"GET /backups", "/backups", "", operators, ""},
		{"POST /backups", "/backups", "", operators, ""},
		{"GET /traffic/day", "/traffic/day", "", operators, ""},
	}...)
}
