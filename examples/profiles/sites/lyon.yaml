# The file's name selects the machines with Site == "lyon".
values:
  nfs:
    server: files-lyon
