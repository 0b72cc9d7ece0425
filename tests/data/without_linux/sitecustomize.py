"""With this folder in PYTHONPATH, Python lacks the calls and the files that only Linux has."""

import importlib
import os
import re
import sys

ONLY_LINUX = {
    "os": r"pipe2|memfd_create|MFD_.*|pidfd_open|P_PIDFD|eventfd.*|timerfd.*|fdatasync|posix_fa.*|sched_[gs]et[^_]*"
    r"|.*xattr|[gs]etres[ug]id|splice|copy_file_range|getrandom|waitid|setns|unshare|O_(PATH|TMPFILE|NOATIME|DIRECT)",
    "select": r"epoll|EPOLL.*|POLLRDHUP",
    "signal": r"pidfd_send_signal|sigtimedwait|sigwaitinfo|SIGRTM..|SIGPWR|SIGPOLL",
    "socket": r"SOCK_(NONBLOCK|CLOEXEC)|SO_(PEERCRED|PASSCRED|BINDTODEVICE)|AF_(NETLINK|PACKET)|TCP_KEEPIDLE",
    "time": r"CLOCK_BOOTTIME|CLOCK_TAI|pthread_getcpuclockid",
    "fcntl": r"F_[GS]ETPIPE_SZ|F_[GS]ETSIG|F_.*SEAL.*",
    "resource": r"prlimit|RUSAGE_THREAD|RLIMIT_RT.*",
}

for name, pattern in ONLY_LINUX.items():
    module = importlib.import_module(name)
    for attribute in filter(re.compile(pattern).fullmatch, dir(module)):
        delattr(module, attribute)
os.process_cpu_count = os.cpu_count  # Linux's version calls sched_getaffinity, which is now gone.


def refuse(event, arguments):
    if event in ("open", "os.listdir", "os.scandir") and re.match(r"/(proc|sys)\b", str(arguments[0])):
        raise FileNotFoundError(2, "No such file or directory", arguments[0])
    if event == "ctypes.dlsym" and re.fullmatch(r"inotify.*|memfd_create|prctl|renameat2|mallopt", str(arguments[1])):
        raise AttributeError(arguments[1])


sys.addaudithook(refuse)
