"""Certificates as issuers deliver them are served, or the message names the file, the cause and the remedy."""

import re

from stage import Stage, certificate_for

SERVER = "minio server data --tls-cert given.crt --tls-key given.key"
CHAIN = "cat a.test.crt $PKI/middle.crt"


class Certificates(Stage):
    def test_the_whole_chain_is_served(self):
        for script in [
            'printf %s "$(cat a.test.crt)" | cat - $PKI/middle.crt',
            "cat $PKI/ca.crt $PKI/middle.crt a.test.crt",
            f"{CHAIN} | sed 's/^/    /; s/$/ \\r/' | iconv -t UTF-16",
            f"echo $({CHAIN})",
            "openssl x509 -text -in a.test.crt; cat a.test.key $PKI/middle.crt",
            "issue a.test ca; openssl pkey -in a.test.key -outform DER -out given.key; openssl x509 -in a.test.crt -outform DER",
        ]:
            with self.subTest(script):
                self.restart(f"issue a.test middle; cp a.test.key given.key; ({script}) >given.crt\n{SERVER}")
                self.assertEqual(certificate_for("a.test")["subject"], ((("commonName", "a.test"),),))
                self.assertNotIn("clients will reject", self.log())

    def test_a_damaged_chain_is_not_cut_in_silence(self):
        self.start(f"issue a.test middle; cp a.test.key given.key; tail -c +3 $PKI/middle.crt | cat a.test.crt - >given.crt\n{SERVER}")
        self.assert_says(self.log(), "given.crt", "issuer is damaged")

    def test_version_1_is_served_with_a_warning(self):
        # Since 3.2, OpenSSL must be asked for it.
        old = "$(openssl req -help 2>&1 | grep -o -e -x509v1 || echo -x509) -config /dev/null"
        signed = "-CA $PKI/ca.crt -CAkey $PKI/ca.key -keyout given.key -out given.crt"
        self.start(f"openssl req {old} -newkey rsa:2048 -nodes -subj /CN=a.test {signed}\n{SERVER}")
        self.assertEqual(certificate_for("a.test")["version"], 1)
        self.assert_says(self.log(), "given.crt", "version 1", "subjectAltName")
        self.shell("minio health; minio bucket list")

    def test_the_advice_for_other_formats_works(self):
        self.shell("issue a.test middle; cp a.test.key given.key")
        pkcs7 = "openssl crl2pkcs7 -nocrl -certfile a.test.crt -certfile $PKI/middle.crt"
        pkcs12 = "openssl pkcs12 -export -passout pass:word -in a.test.crt -inkey a.test.key -certfile $PKI/middle.crt"
        for script, typed in [(pkcs7, ""), (f"{pkcs7} -outform DER", ""), (pkcs12, "-passin pass:word")]:
            with self.subTest(script):
                advice = re.search("`(.*)`", self.shell(f"{script} >given.crt; {SERVER}", status=2))[1]
                self.restart(f"{advice} {typed}; mv new.pem given.crt\n{SERVER}")
                self.assertEqual(certificate_for("a.test")["version"], 3)

    def test_the_message_names_file_cause_and_remedy(self):
        for script, parts in {
            "issue given ca -newkey rsa:1024": ["given.key", "1024 bits", "genrsa 2048"],
            "issue given ca -newkey ec -pkeyopt ec_paramgen_curve:P-521": ["given.key", "curve", "P-256"],
            "head -n 4 $PKI/middle.crt >>given.crt": ["given.crt", "section 2", "again"],
            "openssl req -new -key given.key -subj /CN=a -out given.crt": ["given.crt", "request", "sent back"],
            "cat $PKI/ca.crt >>given.crt; cp $PKI/ca.key given.key": ["given.key", "does not belong"],
            "openssl ec -aes128 -passout pass:word -in $PKI/ca.key -out given.key": ["given.key", "encrypted", "openssl pkey"],
        }.items():
            with self.subTest(script):
                self.assert_says(self.shell(f"issue given ca; {script}; {SERVER}", status=2), *parts)
