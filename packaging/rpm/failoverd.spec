# "make rpm" builds this, and defines failoverd_version. On RHEL 9 and its rebuilds, enable CRB and EPEL first.

# The tests do not cover optimization at link time.
%global _lto_cflags %{nil}
%global settings PREFIX=%{_prefix} PLUGIN_LIB=%{_lib} VERSION=%{version}

Name:           failoverd
Version:        %{?failoverd_version}%{!?failoverd_version:0}
Release:        1%{?dist}
Summary:        Failover manager with its own consensus store
License:        Apache-2.0
Source0:        %{name}-%{version}.tar.gz

BuildRequires:  gcc make diffutils findutils uthash-devel
BuildRequires:  pkgconfig(expat)
BuildRequires:  pkgconfig(jansson) >= 2.13
BuildRequires:  pkgconfig(libconfuse)
BuildRequires:  pkgconfig(libcrypto) >= 3.0
BuildRequires:  pkgconfig(libcurl) >= 7.76
BuildRequires:  pkgconfig(libevent_core)
BuildRequires:  pkgconfig(libevent_extra)
BuildRequires:  pkgconfig(libmariadb)
BuildRequires:  pkgconfig(libmnl)
BuildRequires:  pkgconfig(libpcre2-8)
BuildRequires:  pkgconfig(libpq)
BuildRequires:  pkgconfig(libssl) >= 3.0
BuildRequires:  pkgconfig(libsystemd)
BuildRequires:  pkgconfig(ncursesw)
BuildRequires:  pkgconfig(yaml-0.1)
Requires:       gzip tar
Requires(pre,post,preun,postun): coreutils grep systemd

%description
failoverd keeps one PostgreSQL, MariaDB or MySQL primary behind one address.
It promotes a standby when the primary's database, machine or network fails,
moves the virtual IP, and makes the old primary a standby again.

Three machines are enough: two with the database, and a small witness that
only votes. This package is the same on all of them.

%prep
%setup -q

%build
%set_build_flags
%make_build %{settings}
for script in preinst postinst prerm postrm; do
        packaging/rpm/scriptlet.sh $script >$script
done

%install
%make_install %{settings}
mv %{buildroot}/lib/systemd/system %{buildroot}/usr/lib/systemd/
rmdir %{buildroot}/lib/systemd %{buildroot}/lib
install -D -m 644 conf/failoverd.conf %{buildroot}/etc/failoverd/failoverd.conf.sample

%pre -f preinst

%post -f postinst

%preun -f prerm

%postun -f postrm

%files
%license LICENSE
%dir /etc/failoverd
%config(noreplace) /etc/failoverd/failoverd.conf.sample
%config(noreplace) /etc/ufw/applications.d/failoverd
%{_prefix}/bin/failoverctl
%{_prefix}/sbin/failoverd
%{_prefix}/lib/failoverd
%{_prefix}/libexec/failoverd
%{_prefix}/%{_lib}/nagios/plugins/check_failoverd
%{_datadir}/bash-completion/completions/*
%{_datadir}/failoverd
%{_mandir}/man?/*
%doc /usr/share/doc/failoverd
/usr/lib/firewalld/services/*
/usr/lib/systemd/catalog/*
/usr/lib/systemd/system/*
/usr/lib/sysusers.d/*
