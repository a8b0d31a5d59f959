# The manual, for MkDocs 1.4 (Debian 12) and newer. README.md in this folder explains the parts.
site_name: Cairn
docs_dir: ../site
site_dir: ../../build/manual
use_directory_urls: false
theme:
  name: null
  custom_dir: theme
  static_templates: [404.html]
  include_search_page: false
  search_index_only: true
plugins: [search]
hooks: [hooks.py]
extra:
  version: !ENV [CAIRN_VERSION, ""]
  # The order of the section Reference. Its other pages follow by name.
  reference: [commands, node-configs, cluster-configs, topic-configs, metrics, http-api, kafka-apis, limits, c-api]
