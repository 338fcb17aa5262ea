projects:
  shop:
    description: The online shop, from the storefront to the invoices
    visibility: internal
    quota: 2GiB
    members:
      user:ben: owner
      user:ann: maintainer
      group:shop-team: developer
    rules:
      immutable:
        - repositories: ["shop/web", "shop/api"]
          tags: ["*.*.*"]
      retention:
        - keep: {newest: 20, tags: ["*.*.*"]}
      gates:
        - repositories: ["shop/web", "shop/api", "shop/worker"]
          signed-by: [release]
          mode: report
  payments:
    description: Card payments and the ledger
    visibility: private
    quota: 20MiB
    members:
      user:dana: owner
      user:ann: reader
      robot:production: reader
  platform:
    description: Base images and databases for all teams
    visibility: internal
    members:
      user:ann: owner
  ml:
    description: Models for search and customer support
    visibility: internal
    members:
      user:chen: owner
  tools:
    description: Programs that we share with partners
    visibility: public
    members:
      user:ann: owner
      user:ben: developer

users:
  ann: {description: "Ann Okafor, platform team", password: {env: PASSWORD}}
  ben: {description: "Ben Lindqvist, shop team", groups: [shop-team], password: {env: PASSWORD}}
  chen: {description: "Chen Wei, machine learning", groups: [shop-team], password: {env: PASSWORD}}
  dana: {description: "Dana Moreau, payments", password: {env: PASSWORD}}

robots:
  shop+ci:
    description: Builds and signs each commit
    rules:
      - {repositories: ["shop/**"], rights: [pull, push]}
      - {repositories: ["platform/**"], rights: [pull]}
    secret: {env: SHOP_CI}
  payments+ci:
    description: Builds and signs releases
    rules:
      - {repositories: ["payments/**"], rights: [pull, push]}
      - {repositories: ["platform/**"], rights: [pull]}
    secret: {env: PAYMENTS_CI}
  platform+ci:
    description: Rebuilds the base images each night
    rules:
      - {repositories: ["platform/**"], rights: [pull, push]}
    secret: {env: PLATFORM_CI}
  production:
    description: Pulls for the Kubernetes clusters
    rules:
      - {repositories: ["shop/**", "platform/**", "ml/**", "tools/**"], rights: [pull]}
    secret: {env: PRODUCTION}
