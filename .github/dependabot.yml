version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    commit-message:
      prefix: libraries
    groups:
      # These share types and internals, so they move together. node/net/README.md lists the patches to check.
      libp2p:
        patterns:
          - libp2p
          - '@libp2p/*'
          - '@multiformats/*'
          - multiformats
          - datastore-*
          - interface-datastore
          - uint8arrays
      others:
        update-types: [minor, patch]
    ignore:
      # These follow the major version of Node.js that roost ships.
      - dependency-name: node-linux-*
        update-types: [version-update:semver-major]
      - dependency-name: '@types/node'
        update-types: [version-update:semver-major]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    commit-message:
      prefix: ci
    groups:
      actions:
        patterns: ['*']
