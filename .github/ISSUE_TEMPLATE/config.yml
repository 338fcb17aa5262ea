blank_issues_enabled: true
contact_links:
  - name: Report a vulnerability
    url: https://github.com/atollregistry/atoll/security/advisories/new
    about: Report it privately, not in an issue.
  - name: Troubleshooting
    url: https://github.com/atollregistry/atoll/blob/main/docs/troubleshooting.md
    about: Common problems, and what to do about them.
