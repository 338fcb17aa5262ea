package refusal

// WhoGrants tells a user who lacks a permission whom to ask. It is the same whether or not there is a project, which may be private.
const WhoGrants = "an operator can grant it in the policy, and so can the owners of its project, if it has one"
