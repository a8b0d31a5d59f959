configs:
  group.lag.tolerance.seconds: 120
topics:
  - name: baskets
    partitions: 1
    configs: {retention.ms: 30d}
groups:
  - name: shoppers
    configs: {share.delivery.count.limit: 10}
users:
  - {name: shop, password: {env: SHOP_PASSWORD}}
acls:
  - {user: shop, resource: topic, name: baskets, operations: [read, write]}
  - {role: clerks, resource: topic, name: baskets, operations: [describe]}
quotas:
  - {user: shop, consumer_byte_rate: 10M}
schemas:
  - subject: baskets-value
    compatibility: FULL
    versions:
      - schema: '"long"'
roles:
  - {name: clerks, members: [shop], deny_only: [temp]}
