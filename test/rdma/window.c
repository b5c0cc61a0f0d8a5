/*
 * Memory that storage nodes reach over libfabric, for test programs: a client's side of S3 over RDMA that shares no code with the node.
 */
#include <pthread.h>
#include <rdma/fabric.h>
#include <rdma/fi_cm.h>
#include <rdma/fi_domain.h>
#include <rdma/fi_endpoint.h>
#include <rdma/fi_rma.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static struct fi_info *info;
static struct fid_fabric *fabric;
static struct fid_domain *domain;
static struct fid_ep *endpoint;
static struct fid_cq *queue;
static struct fid_av *addresses;
/* Threads may register at the same time, and no two regions can have one number. */
static _Atomic uint64_t next_number = 1;

/* Providers work only while somebody reads their queue. */
static void *keep_going(void *unused) {
  struct fi_cq_entry entry;
  for (;;) {
    fi_cq_read(queue, &entry, 1);
    usleep(1000);
  }
  return unused;
}

static int failed(const char *what, long code) {
  if (code == 0) return 0;
  fprintf(stderr, "%s: %s\n", what, fi_strerror((int)-code));
  return 1;
}

/* Opens an endpoint of a provider at an address; none for shared memory. Returns 0 if that worked. */
int window_open(const char *provider, const char *address) {
  struct fi_info *wishes = fi_allocinfo();
  wishes->caps = FI_RMA | FI_REMOTE_READ | FI_REMOTE_WRITE;
  wishes->ep_attr->type = FI_EP_RDM;
  wishes->domain_attr->mr_mode = FI_MR_VIRT_ADDR | FI_MR_ALLOCATED | FI_MR_PROV_KEY | FI_MR_LOCAL;
  wishes->domain_attr->threading = FI_THREAD_SAFE;
  wishes->fabric_attr->prov_name = strdup(provider);
  long code = fi_getinfo(FI_VERSION(1, 17), address, NULL, address ? FI_SOURCE : 0, wishes, &info);
  fi_freeinfo(wishes);
  if (failed("fi_getinfo", code)) return 1;
  struct fi_cq_attr for_queue = {.format = FI_CQ_FORMAT_CONTEXT};
  struct fi_av_attr for_addresses = {.type = FI_AV_TABLE};
  if (failed("fi_fabric", fi_fabric(info->fabric_attr, &fabric, NULL)) || failed("fi_domain", fi_domain(fabric, info, &domain, NULL)) ||
      failed("fi_cq_open", fi_cq_open(domain, &for_queue, &queue, NULL)) ||
      failed("fi_av_open", fi_av_open(domain, &for_addresses, &addresses, NULL)) ||
      failed("fi_endpoint", fi_endpoint(domain, info, &endpoint, NULL)) ||
      failed("fi_ep_bind", fi_ep_bind(endpoint, &queue->fid, FI_TRANSMIT | FI_RECV)) ||
      failed("fi_ep_bind", fi_ep_bind(endpoint, &addresses->fid, 0)) || failed("fi_enable", fi_enable(endpoint)))
    return 1;
  pthread_t thread;
  return pthread_create(&thread, NULL, keep_going, NULL);
}

/* Registers memory; NULL if that fails. */
void *window_register(void *start, size_t length) {
  struct fid_mr *region = NULL;
  long code = fi_mr_reg(domain, start, length, FI_REMOTE_READ | FI_REMOTE_WRITE, 0, next_number++, 0, &region, NULL);
  return failed("fi_mr_reg", code) ? NULL : region;
}

void window_release(void *region) { fi_close(&((struct fid_mr *)region)->fid); }

/* Writes the token for `length` bytes at `offset` of registered memory. `wire`: the protocol's name. */
int window_token(void *region, void *start, size_t offset, size_t length, const char *wire, char *token, size_t room) {
  unsigned char name[192];
  size_t name_length = sizeof name;
  if (failed("fi_getname", fi_getname(&endpoint->fid, name, &name_length))) return 1;
  uint64_t base = (info->domain_attr->mr_mode & FI_MR_VIRT_ADDR ? (uintptr_t)start : 0) + offset;
  int used = snprintf(token, room, "%llx:%zx:ofi1:%s:", (unsigned long long)base, length, wire);
  for (size_t index = 0; index < name_length; index++) used += snprintf(token + used, room - used, "%02x", name[index]);
  snprintf(token + used, room - used, ":%llx", (unsigned long long)fi_mr_key(region));
  return 0;
}
