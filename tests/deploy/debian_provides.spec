# The test machine's programs come from Debian packages, which rpm cannot see. This package has no
# files. It declares those programs under the names that they have on RHEL.
Name:      debian-provides
Version:   1
Release:   1
Summary:   What the test machine has installed with dpkg
License:   Apache-2.0
BuildArch: noarch
# This is the glibc of RHEL 9, so the tests fail if a dependency starts to need a newer one.
Provides:  glibc = 2.34
Provides:  /bin/sh, python3, libgcc, libstdc++, coreutils, findutils, util-linux
Provides:  glusterfs-fuse, glusterfs-server, gzip, logrotate, tar, xfsprogs

%description
%files
