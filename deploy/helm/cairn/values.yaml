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

# Keys of cairnd.conf, for example: {shards: auto, topic.default.partitions: 12}
# If each pod has a machine to itself, set "shards: auto": a new node then gets a shard for every
# four cores of the machine. On shared machines, set a number or nothing, because a pod without a CPU limit counts all
# cores.
config: {}

# Half of the memory limit becomes memory.max.bytes. Set no CPU limit: a throttled node misses its heartbeats.
resources:
  requests: {cpu: "1"}
  limits: {memory: 2Gi}

# Each node's volumes, of which 95% becomes log.max.bytes. After the installation, only disks can rise, with
# the steps in the manual ("Add a disk").
persistence:
  disks: 1 # the number of volumes, at most 16; each gets at least one shard and is one of log.dirs
  size: 100Gi # of each volume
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

admin:
  # A Secret with the keys username and password. The pods create this administrator unless a user has that name, and
  # the Job RELEASE-apply logs in with it. To rotate the password, run "cairn user alter" and update the Secret.
  # If the nodes present a server.crt to clients, add its CA as ca.crt.
  secret: ""

# The bucket for backups and tiered storage.
bucket:
  # The Job RELEASE-apply sets the cluster configs of these names. Without a url, it leaves them as they are.
  url: "" # such as s3://backups/prod
  endpoint: ""
  region: ""
  # To encrypt the bucket: the name of a key in keysSecret. An empty name does not turn the encryption off.
  key: ""
  # Other cluster configs, set in the same step, such as {bucket.sse: "aws:kms"}. To reset one, give it the value "".
  configs: {}
  # A Secret whose keys become the nodes' environment variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  # It is also mounted at /etc/cairn/bucket, and its key "credentials", if any, becomes bucket.credentials.file.
  # The nodes notice changes to that file; other changes need a restart.
  credentialsSecret: ""
  # A Secret whose key "keys" is the keyring, bucket.keys.file. The nodes notice changes, after about a minute.
  keysSecret: ""

# The Job RELEASE-apply runs "cairn apply --name RELEASE" after each installation, upgrade and rollback.
apply:
  enabled: true # with false, the Job only sets the bucket; use that before a restore
  # The declaration. Helm reads these values first, so quote text such as "no", "off" and "1.10".
  declaration: {}
  # More declarations, as text that Helm does not parse: --set-file apply.files.orders=orders.yaml
  # All declarations together may have 1 MB.
  files: {}
  prune: false
  adopt: false # become the owner of declared things that exist already
  authoritative: false # remove the ACLs and quotas of declared users that the declarations do not list
  allowDataLoss: false
  # For the passwords that the declaration refers to. Only the Job gets these.
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  # These win over podAnnotations. The agents of Vault, OpenBao, Istio and Linkerd are told to let the Job end; turn
  # other sidecars off here.
  podAnnotations: {}
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}

# Access from outside Kubernetes, through one Service for each pod. In host and annotations, {n} is the pod's number.
external:
  type: None # or LoadBalancer, or NodePort
  # The name or IPv4 address that clients connect to. For LoadBalancer it needs {n}: cairn-{n}.example.com
  host: ""
  # For NodePort. Each pod gets these ports plus its number.
  nodePorts: {client: 30400, kafka: 30500, http: 30600}
  annotations: {}

# An Ingress for the console, the HTTP API and the schema registry. It leads to all pods that are ready, and needs no
# sticky sessions. The controller must use HTTPS towards the pods; the chart sets that annotation for ingress-nginx.
# ACLs and the audit log see the controller's address.
ingress:
  host: "" # such as cairn.example.com, which is added to http.hosts; empty: no Ingress
  className: "" # empty: the default class
  tlsSecret: "" # the certificate for the host; empty: the controller's default
  annotations: {}
  serviceAnnotations: {} # for the Service RELEASE-console, from which some controllers read their settings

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

serviceAccount:
  annotations: {} # for a cloud identity, such as eks.amazonaws.com/role-arn

# Added to the nodes' pods, in the syntax of Kubernetes. For example, single sign-on with the client secret in the key
# "secret" of the Secret cairn-oidc.
#   config:
#     oauth.issuer: https://login.example.com/realms/main
#     oauth.roles.claim: groups
#     console.oidc.client.id: cairn-console
#     console.oidc.client.secret.file: /etc/cairn/oidc/secret
#     console.oidc.redirect.url: https://cairn.example.com/
#   extraVolumes: [{name: oidc, secret: {secretName: cairn-oidc}}]
#   extraVolumeMounts: [{name: oidc, mountPath: /etc/cairn/oidc, readOnly: true}]
extraEnv: [] # a variable that the chart also sets, such as POD_IP, gets this value
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

# The pods run with runAsUser, runAsGroup and fsGroup 7400. With true, they omit these, and the platform must assign
# them. auto: true on OpenShift, unless the release already runs there with 7400.
openshift: auto
# Overrides fields of the pods' securityContext; null omits one. When you change runAsUser, change fsGroup too, so that
# Kubernetes makes the existing files writable.
podSecurityContext: {}
