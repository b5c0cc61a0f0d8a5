//! CPUs and threads.

use std::io;
use std::time::Duration;

/// How many CPUs this process may use, according to its affinity mask and its cgroup quota.
pub fn available_cores() -> usize {
    // The standard library knows both, with control groups of versions 1 and 2.
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Pins the calling thread to CPU `index` of its affinity mask, wrapping around. This is only useful if the CPU is not shared: otherwise
/// the thread waits for the time slices of others.
#[cfg(target_os = "linux")]
pub fn pin_to_core(index: usize) -> io::Result<()> {
    use crate::process::calls::check;
    let size = size_of::<libc::cpu_set_t>();
    // SAFETY: cpu_set_t is plain old data, for which all zeros (no cores) is a valid value.
    let mut allowed: libc::cpu_set_t = unsafe { std::mem::zeroed() };
    // SAFETY: `allowed` is writable and `size` bytes long.
    check(unsafe { libc::sched_getaffinity(0, size, &mut allowed) })?;
    // SAFETY: every index is below the size of the set.
    let cores: Vec<usize> = (0..libc::CPU_SETSIZE as usize)
        .filter(|core| unsafe { libc::CPU_ISSET(*core, &allowed) })
        .collect();
    if cores.is_empty() {
        return Err(io::Error::other("the affinity mask of this thread is empty"));
    }
    // SAFETY: as above.
    let mut chosen: libc::cpu_set_t = unsafe { std::mem::zeroed() };
    // SAFETY: the core came out of a set of the same size.
    unsafe { libc::CPU_SET(cores[index % cores.len()], &mut chosen) };
    // SAFETY: `chosen` is readable and `size` bytes long.
    check(unsafe { libc::sched_setaffinity(0, size, &chosen) }).map(drop)
}

/// Not available on this system.
#[cfg(not(target_os = "linux"))]
pub fn pin_to_core(index: usize) -> io::Result<()> {
    Err(io::Error::other(format!(
        "cannot pin a thread to CPU {index}: only Linux supports it"
    )))
}

/// Starts a thread. Tools show up to 15 bytes of its name on Linux. A panic is written to standard error and ends only this thread.
pub fn spawn_thread(name: &str, body: impl FnOnce() + Send + 'static) -> io::Result<()> {
    std::thread::Builder::new().name(name.to_owned()).spawn(body).map(drop)
}

/// CPU time that all threads of this process have used.
pub fn process_time() -> Duration {
    // SAFETY: rusage is plain old data, for which all zeros is a valid value.
    let mut usage: libc::rusage = unsafe { std::mem::zeroed() };
    // SAFETY: `usage` is writable for the call's duration. It cannot fail for the calling process.
    unsafe { libc::getrusage(libc::RUSAGE_SELF, &mut usage) };
    let duration = |time: libc::timeval| Duration::new(time.tv_sec as u64, time.tv_usec as u32 * 1000);
    duration(usage.ru_utime) + duration(usage.ru_stime)
}
