# Who may do what. Rules only give rights: what no rule gives, nobody has, and their
# order does not matter. Change this file and hand it to `atoll policy set`.
#
# This is the policy of a new cluster:
#  - Whoever has logged in as a user may pull everything outside private projects: a
#    registry is there to share images in a company.
#  - To push takes the group "developers". Were it every user, the first account that
#    somebody makes for a look around could overwrite what production runs; a group is
#    one flag away (`atoll user add NAME --group developers`). In a project, only its
#    members push.
#  - The group "admins" may do everything. Only its rule reaches into private projects.
#  - Robots may do nothing until a rule names them or one of their groups: their secrets
#    lie about in pipelines, so each should open one door.
#  - Nobody may do anything without logging in, and all tags can be moved.
rules:
  - repositories: ["**"]
    subjects: [authenticated, "group:developers"]
    rights: [pull]
    spare-private: true
  - repositories: ["**"]
    subjects: ["group:developers"]
    rights: [pull, push]
    outside-projects: true
  - repositories: ["**"]
    subjects: ["group:admins"]
    rights: [admin]
immutable: []
