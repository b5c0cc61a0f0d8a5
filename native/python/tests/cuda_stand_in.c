/* A stand-in for libcuda.so.1 that enforces the rules of the CUDA driver API and of GPUDirect RDMA.
 *
 * - The CPU cannot access a tensor: its address is unmapped, and its bytes are elsewhere.
 * - A copy or a kernel runs only when something waits for it, and the first query of an event or a stream finds it unfinished.
 * - A test can hold a stream, as a long kernel would. Streams and events that depend on it then stay unfinished.
 * - A remote write lands at the allocation's address, and the GPU sees it only after a flush, unless the device orders writes.
 * - Memory that is registered with a NIC cannot be freed.
 * - A call that breaks a rule fails, and is counted as a violation.
 */
#define _GNU_SOURCE
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { NEEDS_FLUSH, ORDERS_WRITES, NO_GPUDIRECT, CANNOT_FLUSH, LOSES_WRITES, DEVICES };
enum { TENSOR = 1, ALLOCATION, PINNED };
enum { OUT_OF_MEMORY = 2, NOT_READY = 600, CAPTURE_MODE_RELAXED = 2, GPU_PAGE_BYTES = 65536 };
enum { LEGACY_STREAM = 1, MAX_RANGES = 4096, MAX_STREAMS = 65536, MAX_EVENTS = 65536, CONTEXT_BASE = 1000 };

typedef struct { int kind, device, sync_memops, registrations; char *address, *seen; size_t length; } Range;
/* The moment at which a stream has finished so much work. */
typedef struct { struct Stream *stream; size_t position; int was_queried; } Event;
/* Without a source it is a kernel that sets the bytes to `value`. It begins after `awaited`, if that has a stream. */
typedef struct Work { char *target; const char *source; size_t length; int value; Event awaited; struct Work *next; } Work;
/* The content of a dma-buf file. */
typedef struct { char *address; size_t length; } Export;
typedef struct Stream { int exists, device, is_held, is_capturing; size_t queued, finished; Work *first; Event idle; } Stream;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static Range ranges[MAX_RANGES];
/* The first DEVICES are the legacy streams. */
static Stream streams[MAX_STREAMS];
static Event events[MAX_EVENTS];
static size_t stream_count = DEVICES, event_count;
static int is_initialized;
static __thread int contexts[8], depth, capture_mode;
int violations, pending, copies, pageable_copies, flushes, allocations, unpins, handles, blocked_queries;
/* Calls that start copies, and the length of the longest copy. */
int submissions, longest_copy;
/* Set by tests. `is_capturing`: another thread captures a graph in the global mode. */
int is_capturing, is_full, is_losing_writes, cannot_pin;

static void unlock(int *unused) { (void)unused; pthread_mutex_unlock(&mutex); }
#define LOCK __attribute__((cleanup(unlock), unused)) int held = pthread_mutex_lock(&mutex)
#define REQUIRE(rule) do { if (!(rule)) { fprintf(stderr, "%s violates %s\n", __func__, #rule); violations++; return 1; } } while (0)
#define INITIALIZED LOCK; REQUIRE(is_initialized)
#define IN_CONTEXT INITIALIZED; REQUIRE(depth > 0)
#define OUTSIDE_CAPTURE IN_CONTEXT; REQUIRE(!is_capturing || capture_mode == CAPTURE_MODE_RELAXED)
#define CURRENT contexts[depth - 1]

static Range *find(const char *address) {
  for (Range *range = ranges; range < ranges + MAX_RANGES; range++)
    if (range->kind && range->address <= address && address < range->address + range->length) return range;
  return NULL;
}

static Range *add(int kind, int device, char *address, char *seen, size_t length) {
  Range *range = ranges;
  while (range->kind) if (++range == ranges + MAX_RANGES) abort();
  *range = (Range){kind, device, 0, 0, address, seen, length};
  return range;
}

static char *map(size_t length, int protection) { return mmap(NULL, length, protection, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0); }
static char *as_seen(Range *range, char *address) { return range ? range->seen + (address - range->address) : address; }
static int fits(Range *range, char *address, size_t length) { return !range || address + length <= range->address + range->length; }

static int has_dma_buf(int device) { return device == ORDERS_WRITES || device == LOSES_WRITES; }

static void enqueue(Stream *stream, Work work) {
  Work **last = &stream->first;
  while (*last) last = &(*last)->next;
  *(*last = malloc(sizeof work)) = work;
  stream->queued++;
  pending += work.target != NULL;
}

static Event end_of(Stream *stream) { return (Event){stream, stream->queued, 0}; }

/* Runs the work before an event, and returns whether none of it is held. */
static int reach(Event event) {
  for (Stream *stream = event.stream; stream && stream->finished < event.position; stream->finished++) {
    Work *work = stream->first;
    if (stream->is_held || !reach(work->awaited)) return 0;
    if (work->source) memcpy(work->target, work->source, work->length);
    else if (work->target) memset(work->target, work->value, work->length);
    stream->first = work->next;
    pending -= work->target != NULL;
    free(work);
  }
  return 1;
}

static int query(Event *event) {
  if (!event->was_queried++ && event->stream && event->stream->finished < event->position) return NOT_READY;
  return reach(*event) ? 0 : (blocked_queries++, NOT_READY);
}

static int is_in_use(Range *range) {
  for (size_t index = 0; index < stream_count; index++)
    for (Work *work = streams[index].first; work; work = work->next)
      if ((uintptr_t)work->target - (uintptr_t)range->seen < range->length ||
          (uintptr_t)work->source - (uintptr_t)range->seen < range->length)
        return 1;
  return 0;
}

static Stream *stream_on(int device, size_t handle) {
  size_t index = handle - 16;
  if (handle <= LEGACY_STREAM) return streams[device].device = device, &streams[device];
  return index < stream_count && streams[index].exists && streams[index].device == device ? &streams[index] : NULL;
}

static Stream *stream_of(size_t handle) { return stream_on(CURRENT, handle); }

static size_t new_stream(int device) {
  streams[stream_count] = (Stream){.exists = 1, .device = device};
  return 16 + stream_count++;
}

int cuInit(unsigned flags) { LOCK; REQUIRE(flags == 0); is_initialized = 1; return 0; }
int cuDeviceGetCount(int *count) { INITIALIZED; *count = DEVICES; return 0; }
int cuDeviceGet(int *device, int ordinal) { INITIALIZED; *device = ordinal; return ordinal < 0 || ordinal >= DEVICES; }
int cuDeviceGetPCIBusId(char *text, int size, int device) { INITIALIZED; snprintf(text, size, "FFFF:%02X:00.0", device); return 0; }
int cuDevicePrimaryCtxRetain(size_t *context, int device) { INITIALIZED; *context = CONTEXT_BASE + device; return 0; }
int cuCtxPopCurrent_v2(size_t *context) { IN_CONTEXT; *context = CONTEXT_BASE + contexts[--depth]; return 0; }

int cuGetErrorName(int code, const char **name) {
  *name = code == OUT_OF_MEMORY ? "CUDA_ERROR_OUT_OF_MEMORY" : "CUDA_ERROR_INVALID_VALUE";
  return 0;
}

int cuThreadExchangeStreamCaptureMode(int *mode) {
  INITIALIZED;
  int previous = capture_mode;
  REQUIRE(*mode >= 0 && *mode <= CAPTURE_MODE_RELAXED);
  capture_mode = *mode;
  *mode = previous;
  return 0;
}

int cuCtxPushCurrent_v2(size_t context) {
  INITIALIZED;
  REQUIRE(context - CONTEXT_BASE < DEVICES && depth < 8);
  contexts[depth++] = context - CONTEXT_BASE;
  return 0;
}

int cuDeviceGetAttribute(int *value, int attribute, int device) {
  INITIALIZED;
  REQUIRE(attribute == 116 || attribute == 117 || attribute == 118 || attribute == 124);
  if (attribute == 116) *value = device != NO_GPUDIRECT;
  else if (attribute == 117) *value = device == NEEDS_FLUSH || device == LOSES_WRITES;
  else if (attribute == 118) *value = device == ORDERS_WRITES ? 100 : 0;
  else *value = has_dma_buf(device);
  return 0;
}

int cuMemAlloc_v2(char **address, size_t length) {
  OUTSIDE_CAPTURE;
  REQUIRE(length > 0);
  if (is_full) return OUT_OF_MEMORY;
  /* Only the documented alignment. */
  *address = map(length + 256, PROT_READ | PROT_WRITE) + 256;
  add(ALLOCATION, CURRENT, *address, CURRENT == ORDERS_WRITES ? *address : map(length, PROT_READ | PROT_WRITE), length);
  allocations++;
  return 0;
}

int cuMemFree_v2(char *address) {
  OUTSIDE_CAPTURE;
  Range *range = find(address);
  REQUIRE(range && range->kind == ALLOCATION && range->address == address && !is_in_use(range) && !range->registrations);
  if (range->seen != address) munmap(range->seen, range->length);
  munmap(address - 256, range->length + 256);
  range->kind = 0;
  return 0;
}

int cuMemHostRegister_v2(char *address, size_t length, unsigned flags) {
  OUTSIDE_CAPTURE;
  REQUIRE(flags < 16 && length > 0 && !find(address) && !find(address + length - 1));
  if (cannot_pin) return OUT_OF_MEMORY;
  add(PINNED, CURRENT, address, address, length);
  allocations++;
  return 0;
}

int cuMemHostUnregister(char *address) {
  OUTSIDE_CAPTURE;
  Range *range = find(address);
  REQUIRE(range && range->kind == PINNED && range->address == address && !is_in_use(range));
  range->kind = 0;
  unpins++;
  return 0;
}

int cuPointerGetAttributes(unsigned count, int *attributes, unsigned **values, char *address) {
  IN_CONTEXT;
  Range *range = find(address);
  REQUIRE(count == 1 && attributes[0] == 2);
  *values[0] = !range ? 0 : range->kind == PINNED ? 1 : 2;
  return 0;
}

int cuPointerSetAttribute(const unsigned *value, int attribute, char *address) {
  IN_CONTEXT;
  Range *range = find(address);
  REQUIRE(attribute == 6 && range);
  range->sync_memops = *value;
  return 0;
}

int cuMemGetHandleForAddressRange(int *file, char *address, size_t length, int type, unsigned long long flags) {
  IN_CONTEXT;
  Range *range = find(address);
  size_t page = sysconf(_SC_PAGESIZE);
  REQUIRE(type == 1 && flags == 0 && range && range->kind == ALLOCATION && fits(range, address, length));
  REQUIRE(has_dma_buf(range->device) && range->sync_memops && (uintptr_t)address % page == 0 && length % page == 0);
  *file = memfd_create("dma-buf", MFD_CLOEXEC);
  Export export = {address, length};
  return write(*file, &export, sizeof export) != sizeof export;
}

int cuStreamCreate(size_t *handle, unsigned flags) {
  IN_CONTEXT;
  REQUIRE(flags == 1 && stream_count < MAX_STREAMS);
  *handle = new_stream(CURRENT);
  handles++;
  return 0;
}

/* It would spin, and ignore Ctrl-C, for as long as the stream is held. */
int cuStreamSynchronize(size_t handle) {
  OUTSIDE_CAPTURE;
  Stream *stream = stream_of(handle);
  REQUIRE(stream && reach(end_of(stream)));
  return 0;
}

int cuStreamQuery(size_t handle) {
  OUTSIDE_CAPTURE;
  Stream *stream = stream_of(handle);
  REQUIRE(stream && !stream->is_capturing);
  if (stream->idle.position != stream->queued) stream->idle = end_of(stream);
  return query(&stream->idle);
}

int cuStreamIsCapturing(size_t handle, int *status) {
  IN_CONTEXT;
  Stream *stream = stream_of(handle);
  REQUIRE(stream);
  *status = stream->is_capturing;
  return 0;
}

int cuEventCreate(Event **event, unsigned flags) {
  IN_CONTEXT;
  REQUIRE(flags < 8 && event_count < MAX_EVENTS);
  *event = &events[event_count++];
  handles++;
  return 0;
}

int cuEventRecord(Event *event, size_t handle) {
  IN_CONTEXT;
  Stream *stream = stream_of(handle);
  REQUIRE(stream && !stream->is_capturing && (!event->stream || event->stream->device == CURRENT));
  *event = end_of(stream);
  return 0;
}

int cuEventQuery(Event *event) { OUTSIDE_CAPTURE; return query(event); }

static int start_copy(char *target, char *source, size_t length, size_t handle) {
  Stream *stream = stream_of(handle);
  Range *to = find(target), *from = find(source);
  REQUIRE(stream && length > 0 && fits(to, target, length) && fits(from, source, length));
  enqueue(stream, (Work){.target = as_seen(to, target), .source = as_seen(from, source), .length = length});
  copies++;
  if (length > (size_t)longest_copy) longest_copy = length;
  if (!to || !from) {
    pageable_copies++;
    REQUIRE(reach(end_of(stream)));
  }
  return 0;
}

int cuMemcpyAsync(char *target, char *source, size_t length, size_t handle) {
  IN_CONTEXT;
  submissions++;
  return start_copy(target, source, length, handle);
}

/* As in CUDA 12.8. `attributes` begins with the order in which the sources are accessed. */
int cuMemcpyBatchAsync(char **targets, char **sources, size_t *lengths, size_t count, int *attributes, size_t *firsts, size_t sets,
                       size_t *failed, size_t handle) {
  IN_CONTEXT;
  REQUIRE(handle > LEGACY_STREAM && count > 0 && sets == 1 && firsts[0] == 0 && attributes[0] == 1);
  submissions++;
  /* A batch has no order. */
  for (*failed = count; (*failed)--;)
    if (start_copy(targets[*failed], sources[*failed], lengths[*failed], handle)) return 1;
  return 0;
}

int cuFlushGPUDirectRDMAWrites(int target, int scope) {
  IN_CONTEXT;
  REQUIRE(target == 0 && (scope == 100 || scope == 200) && (CURRENT == NEEDS_FLUSH || CURRENT == LOSES_WRITES));
  for (Range *range = ranges; range < ranges + MAX_RANGES; range++) {
    if (range->kind != ALLOCATION || range->device != CURRENT) continue;
    REQUIRE(range->sync_memops);
    /* A page that no remote write has reached keeps what the GPU wrote. */
    static const char zeros[4096];
    for (size_t at = 0; CURRENT == NEEDS_FLUSH && !is_losing_writes && at < range->length; at += sizeof zeros) {
      size_t count = range->length - at < sizeof zeros ? range->length - at : sizeof zeros;
      if (memcmp(range->address + at, zeros, count)) memcpy(range->seen + at, range->address + at, count);
    }
  }
  flushes++;
  return 0;
}

/* The rest is not CUDA. First the part of the kernel driver that a NIC calls. */
int gpu_owns(char *address) { LOCK; Range *range = find(address); return range && range->kind != PINNED; }

/* `file` is a dma-buf in which the memory begins at `offset`, or -1 for peer memory. */
int gpu_register(char *address, size_t length, int file, size_t offset) {
  LOCK;
  Range *range = find(address);
  Export export;
  REQUIRE(range && range->kind == ALLOCATION && range->device != NO_GPUDIRECT && range->sync_memops && fits(range, address, length));
  if (file < 0) REQUIRE((uintptr_t)address % GPU_PAGE_BYTES == 0);
  else REQUIRE(pread(file, &export, sizeof export, 0) == sizeof export && export.address + offset == address);
  REQUIRE(file < 0 || offset + length <= export.length);
  range->registrations++;
  return 0;
}

void gpu_deregister(char *address) { LOCK; find(address)->registrations--; }

int thread_is_untouched(void) { return depth == 0 && capture_mode == 0; }

char *tensor_new(int device, size_t length) {
  LOCK;
  return add(TENSOR, device, map(length, PROT_NONE), map(length, PROT_READ | PROT_WRITE), length)->address;
}

char *tensor_bytes(char *address) { LOCK; return find(address)->seen; }

/* The application's streams. */
size_t stream_new(int device) { LOCK; return new_stream(device); }

void stream_set(int device, size_t handle, int is_held, int is_capturing) {
  LOCK;
  Stream *stream = stream_on(device, handle);
  if (is_held && !stream->is_held) enqueue(stream, (Work){});
  stream->is_held = is_held;
  stream->is_capturing = is_capturing;
}

void stream_wait(int device, size_t handle, size_t other) {
  LOCK;
  enqueue(stream_on(device, handle), (Work){.awaited = end_of(stream_on(device, other))});
}

int stream_finish(int device, size_t handle) { LOCK; return reach(end_of(stream_on(device, handle))); }

void finish_all_streams(void) {
  LOCK;
  for (size_t index = 0; index < stream_count; index++) streams[index].is_held = 0;
  for (size_t index = 0; index < stream_count; index++) reach(end_of(&streams[index]));
}

void tensor_fill(char *address, int value, size_t handle) {
  LOCK;
  Range *range = find(address);
  enqueue(stream_on(range->device, handle), (Work){.target = range->seen, .length = range->length, .value = value});
}
