package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/xml"
	"flag"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

var (
	bucket      = flag.String("bucket", "bench", "an empty S3 bucket")
	user        = flag.String("user", "", "the S3 access key")
	password    = flag.String("password", "", "its secret")
	isVersioned = flag.Bool("versioned", false, "enable the bucket's versioning")

	signer = v4.NewSigner(func(options *v4.SignerOptions) { options.DisableURIPathEscaping = true })
	web    = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true}}
)

// s3 signs the request with the hash of its body. The headers are names and values in turn.
func s3(method, target string, body []byte, headers ...string) ([]byte, http.Header) {
	request := must(http.NewRequest(method, "http://"+*addresses+"/"+*bucket+target, bytes.NewReader(body)))
	sum := sha256.Sum256(body)
	hash := hex.EncodeToString(sum[:])
	request.Header.Set("X-Amz-Content-Sha256", hash)
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	login := aws.Credentials{AccessKeyID: *user, SecretAccessKey: *password}
	must(0, signer.SignHTTP(background, login, request, hash, "s3", "us-east-1", time.Now()))
	response := must(web.Do(request))
	defer response.Body.Close()
	answer := bytes.NewBuffer(make([]byte, 0, max(0, response.ContentLength)+bytes.MinRead))
	must(io.Copy(answer, response.Body))
	// A copy or the end of an upload can fail after its status has been sent.
	if response.StatusCode >= 300 || method != "GET" && bytes.Contains(answer.Bytes(), []byte("<Error>")) {
		log.Fatalf("%s %s: %s %s", method, target, response.Status, answer)
	}
	return answer.Bytes(), response.Header
}

func objectName(key int) string { return "/" + string(keyName(key)) }

var objectSeed = rand.Uint64()

// object differs in each block from all other objects, so that deduplication saves nothing.
func object(key int) []byte {
	const blockBytes = 4096
	data := value(key, 0)
	for at := 8; at+8 <= len(data); at += blockBytes {
		binary.LittleEndian.PutUint64(data[at:], objectSeed+uint64(key)<<32+uint64(at))
	}
	return data
}

func expectObject(name string, wanted []byte) {
	if got, _ := s3("GET", name, nil); !bytes.Equal(got, wanted) {
		log.Fatalf("%s came back changed", name)
	}
}

func countObjects() (count int) {
	for more := ""; ; {
		var page struct {
			Contents              []struct{}
			NextContinuationToken string
		}
		body, _ := s3("GET", "?list-type=2"+more, nil)
		if bytes.Contains(body, []byte("<IsTruncated>false")) {
			return count + bytes.Count(body, []byte("<Key>"))
		}
		must(0, xml.Unmarshal(body, &page))
		count += len(page.Contents)
		more = "&continuation-token=" + url.QueryEscape(page.NextContinuationToken)
	}
}

func s3Fill() figures {
	return forEachKey(16, func(key int) { s3("PUT", objectName(key), object(key)) })
}

// s3Put writes new keys, or new versions of each client's key in a versioned bucket.
func s3Put() figures {
	if *isVersioned {
		s3("PUT", "?versioning", []byte("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"))
	}
	var numbers atomic.Int64
	last := make([][2]int, *conns)
	result, _ := inParallel(*conns, 1, func(client, _ int) {
		number := int(numbers.Add(1))
		key := number
		if *isVersioned {
			key = client
		}
		s3("PUT", objectName(key), object(number))
		last[client] = [2]int{key, number}
	})
	for _, put := range last {
		expectObject(objectName(put[0]), object(put[1]))
	}
	return result
}

func s3Get() figures {
	s3Fill()
	objects := make([][]byte, *keys)
	for key := range objects {
		objects[key] = object(key)
	}
	result, _ := inParallel(*conns, 1, func(_, key int) { expectObject(objectName(key), objects[key]) })
	return result
}

func s3List() figures {
	s3Fill()
	result, _ := inParallel(*conns, 1, func(_, _ int) { expect("listed objects", countObjects(), *keys) })
	return result
}

func s3Copy() figures {
	s3Fill()
	var numbers atomic.Int64
	result, copies := inParallel(*conns, 1, func(_, _ int) {
		number := int(numbers.Add(1))
		s3("PUT", fmt.Sprint("/copy", number), nil, "X-Amz-Copy-Source", *bucket+objectName(number%*keys))
	})
	expectObject(fmt.Sprint("/copy", copies), object(copies%*keys))
	return result
}

func s3Delete() figures {
	s3Fill()
	result := forEachKey(*conns, func(key int) { s3("DELETE", objectName(key), nil) })
	expect("objects that are left", countObjects(), 0)
	return result
}

// s3Multipart uploads one object with a part for each key. It counts each part as an operation.
func s3Multipart() figures {
	before := readUsage()
	var upload struct{ UploadId string }
	body, _ := s3("POST", "/large?uploads", nil)
	must(0, xml.Unmarshal(body, &upload))
	target, parts := "/large?uploadId="+url.QueryEscape(upload.UploadId), make([][]byte, *keys)
	forEachKey(*conns, func(key int) {
		_, headers := s3("PUT", fmt.Sprint(target, "&partNumber=", key+1), object(key))
		parts[key] = fmt.Appendf(nil, "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", key+1, headers.Get("ETag"))
	})
	s3("POST", target, fmt.Appendf(nil, "<CompleteMultipartUpload>%s</CompleteMultipartUpload>", bytes.Join(parts, nil)))
	result := since(before, *keys)
	whole, _ := s3("GET", "/large", nil)
	expect("the object's length", len(whole), *keys**size)
	for key := range *keys {
		expect("a part is unchanged", bytes.Equal(whole[key**size:][:*size], object(key)), true)
	}
	return result
}
