package login

// NoteUse tells AuthConfig.Used of a client that has an account here. Where nobody logs in, a is nil.
func (a *Logins) NoteUse(who *Identity) {
	switch who.Method {
	case MethodPassword, MethodRobot, MethodSecret, MethodCertificate:
		if a != nil && a.Used != nil {
			a.Used(who.Subject.Name)
		}
	}
}
