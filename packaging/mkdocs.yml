# "make site" copies this beside the pages, and completes the navigation.
site_name: failoverd
site_dir: ../site
use_directory_urls: false
theme:
  name: readthedocs
  highlightjs: false # it would be loaded from another site
plugins:
  - search
markdown_extensions:
  - pymdownx.superfences # for code inside lists
  - toc:
      permalink: true
nav:
  - index.md
