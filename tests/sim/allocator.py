"""The settings of glibc's malloc with which a simulation takes a quarter less time."""

TUNABLES = (
    "glibc.malloc.hugetlb=1:glibc.malloc.tcache_count=1000:"
    "glibc.malloc.mmap_threshold=30000000:glibc.malloc.trim_threshold=300000000"
)
