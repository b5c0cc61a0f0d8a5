/* A stand-in for a host with two RDMA NICs, for LD_PRELOAD. It is a libfabric.so.1 whose verbs provider is the real library's TCP provider
 * on loopback. It registers GPU memory only as a NIC can: as a dma-buf, or through nvidia-peermem.
 *
 * A write completes although its last bytes are not in the target's memory. They follow only before a read on the same connection, as that is
 * all that verbs guarantees. The process then has a file in ROOT/withheld.
 *
 * The build defines REAL_LIBRARY, and ROOT, the folder that replaces / for the sysfs paths of NICs and GPUs.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <limits.h>
#include <net/if.h>
#include <pthread.h>
#include <rdma/fi_domain.h>
#include <rdma/fi_endpoint.h>
#include <rdma/fi_errno.h>
#include <rdma/fi_rma.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define VERBS "verbs;ofi_rxm"
#define TCP "tcp;ofi_rxm"
#define LOOPBACK "127.0.0.1"
#define NEXT(name) ((typeof(&name))dlsym(RTLD_NEXT, #name))
#define REAL(name) ((typeof(&name))dlsym(real_library(), #name))
/* FI_MR_DMABUF and fi_mr_dmabuf, which headers before 1.20 lack. */
#define DMA_BUF (1ULL << 40)
typedef struct { int fd; uint64_t offset; size_t len; void *base_addr; } DmaBuf;

int gpu_owns(char *address);
int gpu_register(char *address, size_t length, int file, size_t offset);
void gpu_deregister(char *address);

/* Set by tests. */
int minor_version = 20, has_dma_buf = 1, has_hmem = 1, has_peer_memory = 1;
int dma_buf_regions, peer_memory_regions;

static const char *redirect(const char *path, char *room) {
  int is_of_nic = strstr(path, "/sys/class/infiniband") == path || strstr(path, "/dev/infiniband") == path;
  if (!is_of_nic && strstr(path, "/sys/bus/pci/devices/ffff") != path) return path;
  snprintf(room, PATH_MAX, "%s%s", ROOT, path);
  return room;
}

DIR *opendir(const char *path) { char room[PATH_MAX]; return NEXT(opendir)(redirect(path, room)); }
int access(const char *path, int mode) { char room[PATH_MAX]; return NEXT(access)(redirect(path, room), mode); }
int scandir64(const char *path, struct dirent64 ***found, int (*filter)(const struct dirent64 *),
              int (*compare)(const struct dirent64 **, const struct dirent64 **)) {
  char room[PATH_MAX];
  return NEXT(scandir64)(redirect(path, room), found, filter, compare);
}
int open64(const char *path, int flags, ...) {
  char room[PATH_MAX];
  va_list rest;
  va_start(rest, flags);
  mode_t mode = flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, mode_t) : 0;
  va_end(rest);
  return NEXT(open64)(redirect(path, room), flags, mode);
}
char *realpath(const char *path, char *result) { char room[PATH_MAX]; return NEXT(realpath)(redirect(path, room), result); }

/* The addresses of the NICs only name them: fi_getinfo replaces them, so nothing is bound or sent to them. */
enum { NICS = 2 };
static const char *const ADDRESSES[] = {"192.0.2.1", "192.0.2.2", LOOPBACK}, *const NAMES[] = {"nic0", "nic1", "lo"};

int getifaddrs(struct ifaddrs **first) {
  struct { struct ifaddrs entry; struct sockaddr_in address, mask; } *list = calloc(NICS + 1, sizeof *list);
  for (int index = 0; index <= NICS; index++) {
    list[index].address = (struct sockaddr_in){AF_INET, 0, {inet_addr(ADDRESSES[index])}};
    list[index].mask = (struct sockaddr_in){AF_INET, 0, {inet_addr("255.255.255.0")}};
    list[index].entry = (struct ifaddrs){index < NICS ? &list[index + 1].entry : NULL, (char *)NAMES[index], IFF_UP | IFF_RUNNING,
                                         (void *)&list[index].address, (void *)&list[index].mask};
  }
  *first = &list->entry;
  return 0;
}

void freeifaddrs(struct ifaddrs *first) { free(first); }

/* With RTLD_DEEPBIND, the real library's own calls bypass this file. */
static void *real_library(void) { return dlopen(REAL_LIBRARY, RTLD_NOW | RTLD_DEEPBIND); }

uint32_t fi_version(void) { return FI_VERSION(1, minor_version); }
const char *fi_strerror(int code) { return REAL(fi_strerror)(code); }
struct fi_info *fi_dupinfo(const struct fi_info *info) { return REAL(fi_dupinfo)(info); }
void fi_freeinfo(struct fi_info *info) { REAL(fi_freeinfo)(info); }

static void rename_to(char **name, const char *text) { free(*name); *name = strdup(text); }

static struct fi_info *as_tcp(const struct fi_info *info) {
  struct fi_info *copy = fi_dupinfo(info);
  rename_to(&copy->fabric_attr->prov_name, TCP);
  rename_to(&copy->domain_attr->name, "lo");
  copy->caps &= ~FI_HMEM;
  copy->domain_attr->mr_mode &= ~(FI_MR_LOCAL | FI_MR_HMEM);
  return copy;
}

int fi_getinfo(uint32_t version, const char *node, const char *port, uint64_t flags, const struct fi_info *hints, struct fi_info **found) {
  if (version > fi_version()) return -FI_ENOSYS;
  if (version > REAL(fi_version)()) version = REAL(fi_version)();
  if (strcmp(hints->fabric_attr->prov_name, VERBS)) return REAL(fi_getinfo)(version, node, port, flags, hints, found);
  int nic = node && !strcmp(node, ADDRESSES[1]);
  if (!node || strcmp(node, flags & FI_SOURCE ? ADDRESSES[nic] : LOOPBACK)) return -FI_ENODATA;
  if (hints->caps & FI_HMEM && !(has_hmem && hints->domain_attr->mr_mode & FI_MR_HMEM)) return -FI_ENODATA;
  struct fi_info *wanted = as_tcp(hints);
  int code = REAL(fi_getinfo)(version, LOOPBACK, port, flags, wanted, found);
  fi_freeinfo(wanted);
  for (struct fi_info *info = code ? NULL : *found; info; info = info->next) {
    rename_to(&info->fabric_attr->prov_name, VERBS);
    rename_to(&info->domain_attr->name, NAMES[nic]);
    info->caps |= hints->caps & FI_HMEM;
    info->domain_attr->mr_mode |= FI_MR_LOCAL;
  }
  return code;
}

/* The provider's tables, and copies in which some functions are replaced. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct fi_ops_fabric *real_fabric, own_fabric;
static struct fi_ops_domain *real_domain, own_domain;
static struct fi_ops_mr *real_memory, own_memory, *real_hmem_memory, own_hmem_memory;
static struct fi_ops_rma *real_transfers, own_transfers;
#define REPLACE(table, real, own, ...) \
  do { pthread_mutex_lock(&mutex); if (!real) { own = *(real = table); __VA_ARGS__; } \
       table = &own; pthread_mutex_unlock(&mutex); } while (0)

typedef struct { struct fi_ops own, *real; char *address; } GpuRegion;

static int close_gpu_region(struct fid *object) {
  GpuRegion *region = (GpuRegion *)object->ops;
  object->ops = region->real;
  gpu_deregister(region->address);
  free(region);
  return fi_close(object);
}

static int register_gpu(struct fid *domain, DmaBuf memory, uint64_t access, uint64_t key, struct fid_mr **result) {
  char *address = (char *)memory.base_addr + memory.offset;
  if (gpu_register(address, memory.len, memory.fd, memory.offset)) return -FI_EINVAL;
  if (real_memory->reg(domain, address, memory.len, access, 0, key, 0, result, NULL)) abort();
  GpuRegion *region = malloc(sizeof *region);
  *region = (GpuRegion){*(*result)->fid.ops, (*result)->fid.ops, address};
  region->own.close = close_gpu_region;
  (*result)->fid.ops = &region->own;
  __atomic_add_fetch(memory.fd < 0 ? &peer_memory_regions : &dma_buf_regions, 1, __ATOMIC_RELAXED);
  return 0;
}

static int register_address(struct fid *domain, const void *address, size_t length, uint64_t access, uint64_t offset, uint64_t key,
                            uint64_t flags, struct fid_mr **result, void *context) {
  if (!gpu_owns((char *)address)) return real_memory->reg(domain, address, length, access, offset, key, flags, result, context);
  return has_peer_memory ? register_gpu(domain, (DmaBuf){-1, 0, length, (void *)address}, access, key, result) : -FI_EFAULT;
}

static int register_attributes(struct fid *domain, const struct fi_mr_attr *attributes, uint64_t flags, struct fid_mr **result) {
  /* Older releases would read the dma-buf as an iovec. */
  if (minor_version < 20 || flags != DMA_BUF || attributes->iov_count != 1 || attributes->offset || attributes->auth_key_size) abort();
  /* fi_mr(3): only a domain with FI_HMEM takes a dma-buf. */
  if (((struct fid_domain *)domain)->mr != &own_hmem_memory) abort();
  /* Like Debian's build, this one has no CUDA support. */
  if (!has_dma_buf || attributes->iface != FI_HMEM_SYSTEM) return -FI_ENOSYS;
  return register_gpu(domain, *(const DmaBuf *)attributes->mr_iov, attributes->access, attributes->requested_key, result);
}

/* The withheld end of a write. The list is in the order of the writes. */
enum { TAIL_BYTES = 16 };
typedef struct Tail { struct fid_ep *endpoint; fi_addr_t peer; uint64_t address, key; size_t length; char bytes[TAIL_BYTES]; struct Tail *next; } Tail;
static Tail *tails;

static ssize_t write_all_but_tail(struct fid_ep *endpoint, const void *bytes, size_t length, void *descriptor, fi_addr_t peer,
                                  uint64_t address, uint64_t key, void *context) {
  size_t count = length / 2 < TAIL_BYTES ? length / 2 : TAIL_BYTES, head = length - count;
  ssize_t code = real_transfers->write(endpoint, bytes, head, descriptor, peer, address, key, context);
  if (code || !count) return code;
  Tail *tail = malloc(sizeof *tail), **last = &tails;
  *tail = (Tail){endpoint, peer, address + head, key, count};
  memcpy(tail->bytes, (const char *)bytes + head, count);
  pthread_mutex_lock(&mutex);
  while (*last) last = &(*last)->next;
  *last = tail;
  pthread_mutex_unlock(&mutex);
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/withheld/%d", ROOT, getpid());
  close(creat(path, 0600));
  return 0;
}

/* Sends the tails of one connection. With FI_ADDR_UNSPEC, it discards all of the endpoint. */
static ssize_t release_tails(struct fid_ep *endpoint, fi_addr_t peer) {
  ssize_t code = 0;
  pthread_mutex_lock(&mutex);
  for (Tail **next = &tails, *tail; (tail = *next);) {
    if (tail->endpoint != endpoint || (peer != FI_ADDR_UNSPEC && tail->peer != peer)) { next = &tail->next; continue; }
    if (peer != FI_ADDR_UNSPEC && (code = fi_inject_write(endpoint, tail->bytes, tail->length, peer, tail->address, tail->key))) break;
    *next = tail->next;
    free(tail);
  }
  pthread_mutex_unlock(&mutex);
  return code;
}

static ssize_t read_after_tails(struct fid_ep *endpoint, void *bytes, size_t length, void *descriptor, fi_addr_t peer, uint64_t address,
                                uint64_t key, void *context) {
  return release_tails(endpoint, peer) ?: real_transfers->read(endpoint, bytes, length, descriptor, peer, address, key, context);
}

static int open_endpoint(struct fid_domain *domain, struct fi_info *info, struct fid_ep **result, void *context) {
  struct fi_info *tcp = as_tcp(info);
  int code = real_domain->endpoint(domain, tcp, result, context);
  fi_freeinfo(tcp);
  if (code) return code;
  /* A closed endpoint may have had the same address. */
  release_tails(*result, FI_ADDR_UNSPEC);
  REPLACE((*result)->rma, real_transfers, own_transfers, own_transfers.write = write_all_but_tail, own_transfers.read = read_after_tails);
  return 0;
}

static int open_domain(struct fid_fabric *fabric, struct fi_info *info, struct fid_domain **result, void *context) {
  struct fi_info *tcp = as_tcp(info);
  int code = real_fabric->domain(fabric, tcp, result, context);
  fi_freeinfo(tcp);
  if (code) return code;
  REPLACE((*result)->ops, real_domain, own_domain, own_domain.endpoint = open_endpoint);
  REPLACE((*result)->mr, real_memory, own_memory, own_memory.reg = register_address, own_memory.regattr = register_attributes);
  if (info->caps & FI_HMEM) REPLACE((*result)->mr, real_hmem_memory, own_hmem_memory);
  return 0;
}

int fi_fabric(struct fi_fabric_attr *attributes, struct fid_fabric **result, void *context) {
  if (strcmp(attributes->prov_name, VERBS)) return REAL(fi_fabric)(attributes, result, context);
  struct fi_fabric_attr tcp = *attributes;
  tcp.prov_name = TCP;
  int code = REAL(fi_fabric)(&tcp, result, context);
  if (!code) REPLACE((*result)->ops, real_fabric, own_fabric, own_fabric.domain = open_domain);
  return code;
}
