# The manual's page "Kubernetes" (deploy/site/run/kubernetes.md) explains how to install, scale and upgrade.

# The number of nodes: 1, or 3 to 128. Lowering it decommissions the nodes with the highest numbers.
replicas: 3

# Whether partitions are rebalanced after nodes have been added.
rebalanceOnScaleUp: true

# A pod's number is its node ID, unless it is listed here. The ID of a decommissioned node is never accepted again,
# so a pod that returns after a scale-down needs a new one, above 128. For example: {"4": 1004, "5": 1005}
nodeIds: {}

image:
  repository: localhost/cairn
  tag: latest
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of Secrets

# Keys of cairnd.conf, for example: {shards: 2, topic.default.partitions: 12}
config: {}

# Half of the memory limit becomes memory.max.bytes. Set no CPU limit: a throttled node misses its heartbeats.
resources:
  requests: {cpu: "1"}
  limits: {memory: 2Gi}

# Each node's volume, of which 80% becomes log.max.bytes. Neither value can change after the installation.
persistence:
  size: 100Gi
  storageClass: "" # empty: the default class

tls:
  # With false, there is neither TLS nor authentication: anyone who can reach a pod can read and delete everything.
  enabled: true
  # The keys in the Secrets RELEASE-tls-1, RELEASE-tls-2 and so on, one for each pod.
  #   cert-manager: tls.crt, tls.key and ca.crt
  #   cairn:        the files that "cairn cluster cert" writes for a node
  layout: cert-manager
  # With a name, the chart requests these Secrets from cert-manager. The issuer must provide ca.crt.
  issuer:
    name: ""
    kind: Issuer
    group: cert-manager.io
  # For mTLS: a Secret whose ca.crt has the CAs of client certificates. They must differ from the CA of the nodes.
  clientCaSecret: ""

# Access from outside Kubernetes, through one Service for each pod. In host and annotations, {n} is the pod's number.
external:
  type: None # or LoadBalancer, or NodePort
  # The name or IPv4 address that clients connect to. For LoadBalancer it needs {n}: cairn-{n}.example.com
  host: ""
  # For NodePort. Each pod gets these ports plus its number.
  nodePorts: {client: 30400, kafka: 30500, http: 30600}
  annotations: {}

# A ServiceMonitor and a PrometheusRule with Cairn's alerts, for the Prometheus Operator.
monitoring:
  enabled: false
  # A Secret with the keys username and password. Required with TLS, because the metrics then need a login.
  credentialsSecret: ""
  job: "" # the label "job"; empty: the name of the release
  interval: 30s
  labels: {} # the labels by which your Prometheus selects these objects
  consoleUrl: "" # where the runbook links of the alerts lead; empty: the external label "cairn" of Prometheus

# With "required", a pod stays pending rather than share a machine, or make the zones uneven.
spread:
  machines: required # or preferred
  zones: required # or preferred; "required" needs the label topology.kubernetes.io/zone on the machines

# A deleted pod keeps running until it can stop safely, or until its node is decommissioned. This is the time after
# which Kubernetes kills it regardless: 30 days.
terminationGracePeriodSeconds: 2592000

nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
